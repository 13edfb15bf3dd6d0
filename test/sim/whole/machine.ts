import { formatAddress, type NodeRole, type Prng, type SocketAddress, silentLogger } from '../../../src/base/index.js';
import type { NodeRuntime } from '../../../src/node/index.js';
import { SimulatedProcess, testIdentity } from '../../../src/testing/index.js';
import type { MemoryEndpoint } from '../../../src/transport/memory/endpoint.js';
import type { World } from './world.js';

/**
 * A simulated machine with one node: its process, clock and sockets. State that outlives the process belongs to
 * subclasses.
 */
export abstract class Machine {
  readonly id: string;
  readonly role: NodeRole;
  readonly world: World;
  readonly process: SimulatedProcess;
  readonly random: Prng;
  host: string;
  /** The first {@link advertised} of the machine. */
  readonly firstAdvertised: string;
  isUp = false;
  /** Number of processes that have run here. */
  lives = 0;
  /** The time since which the machine has been healthy; `Infinity` while it has a fault. */
  healthySinceMs = Number.POSITIVE_INFINITY;
  /** The time since which its process has run, if only slowly, and has not drained; otherwise `Infinity`. */
  runningSinceMs = Number.POSITIVE_INFINITY;
  /** The time since which it has had a fault; `Infinity` while it is healthy. */
  illSinceMs = Number.POSITIVE_INFINITY;
  /** When the last process ended. */
  endedMs = Number.NEGATIVE_INFINITY;
  /** How long the node may take to finish its work in a {@link restart}. */
  protected readonly drainMs: number = 3_000;
  private endpoints: MemoryEndpoint[] = [];
  private readonly tickets = new Map<string, Uint8Array>();

  constructor(world: World, role: NodeRole, id: string, process = new SimulatedProcess({ clock: world.clock })) {
    this.world = world;
    this.role = role;
    this.id = id;
    this.host = world.newHost();
    this.firstAdvertised = this.advertised;
    this.random = world.random.fork(`${id} at ${this.host}`);
    this.process = process;
  }

  get address(): SocketAddress {
    return { host: this.host, port: PORT };
  }

  /** The address given to other nodes, as a DNS name if names are in use. */
  get advertised(): string {
    return this.world.options.hasNames ? `${this.id}.sim:${PORT}` : formatAddress(this.address);
  }

  /** Whether the machine is healthy now. */
  protected get isHealthy(): boolean {
    return this.isUp && !this.isDraining && !this.process.isPaused && this.starvedShare === 1;
  }

  starvedShare = 1;
  /** Whether the process was ever paused or starved. */
  wasLate = false;
  private isDraining = false;
  /** Whether the process is paused by a fault. A starved process pauses too. */
  private isStopped = false;
  /** The node has left the cluster permanently and is not restarted. */
  private isRetired = false;

  /** Starts the process. A machine that is up is unaffected. */
  start(): void {
    if (this.isUp || this.isRetired) return;
    this.isUp = true;
    this.lives += 1;
    this.noteHealth();
    this.run();
  }

  /** Kills the process. */
  kill(): void {
    if (!this.isUp) return;
    this.isUp = false;
    this.endedMs = this.world.nowMs;
    this.healthySinceMs = Number.POSITIVE_INFINITY;
    this.starvedShare = 1;
    this.isDraining = false;
    this.isStopped = false;
    this.noteHealth();
    this.process.kill();
    for (const endpoint of this.endpoints) endpoint.vanish();
    this.endpoints = [];
    this.ended();
  }

  /** Replaces the process with a new one. The old one shuts down as on SIGTERM: it drains and leaves the cluster. */
  restart(): void {
    const life = this.lives;
    if (!this.isUp || this.isDraining) return;
    let hasEnded = false;
    const end = (): void => {
      hasEnded = true;
      if (this.lives !== life) return;
      this.kill();
      this.world.after(RESTART_MS, () => this.start());
    };
    this.world.expectEnd(this, this.drainMs + CLOSE_MS, 'the end', () => hasEnded);
    this.drain(this.drainMs).then(end, (error: unknown) =>
      this.world.checks.fail(`${this.id} cannot end: ${String(error)}`),
    );
  }

  /** Shuts the node down as on SIGTERM. Its process remains until {@link kill}. */
  drain(timeoutMs: number): Promise<unknown> {
    this.isDraining = this.isUp;
    this.noteHealth();
    return this.finish(timeoutMs);
  }

  /** The node leaves the cluster permanently. */
  retire({ isPolite = false } = {}): void {
    this.isRetired = true;
    if (isPolite) this.restart();
    else this.kill();
  }

  pause(): void {
    if (!this.isUp || this.process.isPaused) return;
    this.process.pause();
    this.isStopped = true;
    this.noteHealth();
    for (const endpoint of this.endpoints) endpoint.standStill();
  }

  resume(): void {
    if (!this.isUp || !this.process.isPaused) return;
    for (const endpoint of this.endpoints) endpoint.goOn();
    this.process.resume();
    this.isStopped = false;
    this.noteHealth();
  }

  /** Limits the process to a share of each period. 1 removes the limit. */
  starve(share: number, periodMs?: number): void {
    if (!this.isUp) return;
    this.starvedShare = share;
    this.process.starve(share, periodMs);
    this.noteHealth();
  }

  /**
   * Drops this side of some connections to another machine. The other side is not notified, and detects it by its idle
   * timeout.
   */
  loseConnections(to: Machine, random: Prng): void {
    if (!this.isUp || this.process.isPaused) return;
    for (const endpoint of this.endpoints) {
      for (const port of [PORT, BULK_PORT]) {
        for (const connection of [...endpoint.connectionsTo({ host: to.host, port })]) {
          if (random.chance(0.7)) connection.fail('timeout', 'this side of the connection was lost');
        }
      }
    }
  }

  /** The connections of this process. */
  get connections(): number {
    return this.endpoints.reduce((sum, endpoint) => sum + [...endpoint.connections()].length, 0);
  }

  /** Call this after every change to the machine's health. */
  protected noteHealth(): void {
    const isRunning = this.isUp && !this.isDraining && !this.isStopped;
    this.runningSinceMs = isRunning ? Math.min(this.runningSinceMs, this.world.nowMs) : Number.POSITIVE_INFINITY;
    this.wasLate ||= this.process.isPaused || this.starvedShare < 1;
    if (!this.isHealthy) this.healthySinceMs = Number.POSITIVE_INFINITY;
    else if (this.healthySinceMs === Number.POSITIVE_INFINITY) this.healthySinceMs = this.world.clock.nowMs();
    this.illSinceMs = this.isHealthy ? Number.POSITIVE_INFINITY : Math.min(this.illSinceMs, this.world.clock.nowMs());
  }

  /** Runs the node in the new process. */
  protected abstract run(): void;

  /** Stops the node, which finishes its work within `timeoutMs`. */
  protected abstract finish(timeoutMs: number): Promise<unknown>;

  /** The process was killed. */
  protected abstract ended(): void;

  /** Opens the sockets of a new process. */
  protected openRuntime(): NodeRuntime {
    const { network, options } = this.world;
    const identity = testIdentity(this.role, this.id);
    const common = { identity, process: this.process, sessions: this.tickets };
    const endpoint = network.createEndpoint({ ...common, address: this.address });
    const bulkEndpoint = options.hasBulkSockets
      ? network.createEndpoint({ ...common, address: { host: this.host, port: BULK_PORT } })
      : undefined;
    this.endpoints = bulkEndpoint === undefined ? [endpoint] : [endpoint, bulkEndpoint];
    const logger = this.world.logger?.(this) ?? silentLogger;
    return {
      identity,
      endpoint,
      bulkEndpoint,
      clock: this.process,
      random: this.random.fork(`life ${this.lives}`),
      logger,
    };
  }
}

const RESTART_MS = 300;
/** The extra time that a shutdown may take, because the disk may hang. */
const CLOSE_MS = 16_000;
export const PORT = 7_400;
export const BULK_PORT = 7_500;
/** Nothing reads the key material, because the memory network needs none. */
export const NO_TLS = { ca: '', cert: '', key: '' };

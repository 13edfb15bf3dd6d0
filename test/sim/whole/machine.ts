import { formatAddress, type NodeRole, type Prng, type SocketAddress, silentLogger } from '../../../src/base/index.js';
import type { NodeRuntime } from '../../../src/node/index.js';
import { SimulatedProcess, testIdentity } from '../../../src/testing/index.js';
import type { MemoryEndpoint } from '../../../src/transport/memory/endpoint.js';
import type { World } from './world.js';

/**
 * A machine of the simulation with one node: its process, its clock, its sockets. What it keeps when its process ends
 * belongs to the classes that extend it.
 */
export abstract class Machine {
  readonly id: string;
  readonly role: NodeRole;
  readonly world: World;
  readonly process: SimulatedProcess;
  readonly random: Prng;
  host: string;
  /** The first {@link place} of the machine. */
  readonly firstPlace: string;
  isUp = false;
  /** Number of processes that have run here. */
  lives = 0;
  /** The time since which nothing has been wrong with the machine; `Infinity` while something is. */
  wellSinceMs = Number.POSITIVE_INFINITY;
  /** The time since which something has been wrong; `Infinity` while nothing is. */
  illSinceMs = Number.POSITIVE_INFINITY;
  /** When the last process ended. */
  endedMs = Number.NEGATIVE_INFINITY;
  private endpoints: MemoryEndpoint[] = [];
  private readonly tickets = new Map<string, Uint8Array>();

  constructor(world: World, role: NodeRole, id: string) {
    this.world = world;
    this.role = role;
    this.id = id;
    this.host = world.newHost();
    this.firstPlace = this.place;
    this.random = world.random.fork(`${id} at ${this.host}`);
    this.process = new SimulatedProcess({ clock: world.clock });
  }

  get address(): SocketAddress {
    return { host: this.host, port: PORT };
  }

  /** The address that other nodes are told: by name where there are names. */
  get place(): string {
    return this.world.options.hasNames ? `${this.id}.sim:${PORT}` : formatAddress(this.address);
  }

  /** Whether nothing is wrong with the machine now. */
  protected get isWell(): boolean {
    return this.isUp && !this.isDraining && !this.process.isPaused && this.starvedShare === 1;
  }

  starvedShare = 1;
  /** Whether the process was ever paused or starved. */
  wasLate = false;
  private isDraining = false;
  /** The node has left the cluster for good, and is not started again. */
  private isRetired = false;

  /** Starts the process. A machine that is up stays as it is. */
  start(): void {
    if (this.isUp || this.isRetired) return;
    this.isUp = true;
    this.lives += 1;
    this.noteHealth();
    this.run();
  }

  /** The process ends from one moment to the next. */
  kill(): void {
    if (!this.isUp) return;
    this.isUp = false;
    this.endedMs = this.world.nowMs;
    this.wellSinceMs = Number.POSITIVE_INFINITY;
    this.starvedShare = 1;
    this.isDraining = false;
    this.noteHealth();
    this.process.kill();
    for (const endpoint of this.endpoints) endpoint.vanish();
    this.endpoints = [];
    this.ended();
  }

  /** Another process takes the place of this one, which ends as after SIGTERM: it finishes its work and takes its leave. */
  restart(): void {
    const life = this.lives;
    if (!this.isUp || this.isDraining) return;
    this.isDraining = true;
    this.noteHealth();
    let hasEnded = false;
    const end = (): void => {
      hasEnded = true;
      if (this.lives !== life) return;
      this.kill();
      this.world.after(RESTART_MS, () => this.start());
    };
    this.world.expectEnd(this, DRAIN_MS + CLOSE_MS, 'the end', () => hasEnded);
    this.finish(DRAIN_MS).then(end, (error: unknown) =>
      this.world.checks.fail(`${this.id} cannot end: ${String(error)}`),
    );
  }

  /** The node leaves the cluster for good. */
  retire({ isPolite = false } = {}): void {
    this.isRetired = true;
    if (isPolite) this.restart();
    else this.kill();
  }

  pause(): void {
    if (!this.isUp || this.process.isPaused) return;
    this.process.pause();
    this.noteHealth();
    for (const endpoint of this.endpoints) endpoint.standStill();
  }

  resume(): void {
    if (!this.isUp || !this.process.isPaused) return;
    for (const endpoint of this.endpoints) endpoint.goOn();
    this.process.resume();
    this.noteHealth();
  }

  /** Gives the process a share of the processor; 1 ends it. */
  starve(share: number): void {
    if (!this.isUp) return;
    this.starvedShare = share;
    this.process.starve(share);
    this.noteHealth();
  }

  /**
   * Ends this side of some connections to another machine, whose side stays: it is not told, and finds out by its idle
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

  /** Call this after everything that makes the machine ill or well. */
  protected noteHealth(): void {
    this.wasLate ||= this.process.isPaused || this.starvedShare < 1;
    if (!this.isWell) this.wellSinceMs = Number.POSITIVE_INFINITY;
    else if (this.wellSinceMs === Number.POSITIVE_INFINITY) this.wellSinceMs = this.world.clock.nowMs();
    this.illSinceMs = this.isWell ? Number.POSITIVE_INFINITY : Math.min(this.illSinceMs, this.world.clock.nowMs());
  }

  /** Runs the node in the new process. */
  protected abstract run(): void;

  /** Ends the node, which finishes its work within `timeoutMs`. */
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
const DRAIN_MS = 3_000;
/** What the end of a node may take beyond that: its disk may hang. */
const CLOSE_MS = 16_000;
export const PORT = 7_400;
export const BULK_PORT = 7_500;
/** Nothing reads the key material, because the memory network needs none. */
export const NO_TLS = { ca: '', cert: '', key: '' };

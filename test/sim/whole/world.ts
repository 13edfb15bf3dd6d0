import { type Logger, Prng } from '../../../src/base/index.js';
import type { GroupId } from '../../../src/raft/index.js';
import { createMemoryNetwork, SimulatedClock } from '../../../src/testing/index.js';
import type { MemoryNetwork } from '../../../src/transport/memory/index.js';
import { KvHistory } from '../../support/kv-history.js';
import { Checks } from './checks.js';
import { ClientMachine } from './client-machine.js';
import { Cuts } from './cuts.js';
import { DirectorMachine } from './director-machine.js';
import { Links } from './links.js';
import type { Machine } from './machine.js';
import { Operator } from './operator.js';
import { drawOptions, type WorldOptions } from './options.js';
import { Progress } from './progress.js';
import { RaftSafety } from './raft-safety.js';
import { Calls } from './use/calls.js';
import { Lists } from './use/lists.js';
import { HeldLocks } from './use/locks.js';
import type { OldRead } from './use/old-reads.js';
import type { WatchRecord } from './use/watches.js';
import { WorkerMachine } from './worker-machine.js';

/**
 * * A whole cluster in one process and in virtual time: directors, workers and clients as in production, on simulated
 * machines, disks and networks. Every random choice derives from the seed.
 */
export class World {
  readonly clock = new SimulatedClock({ isClosedWorld: true });
  readonly random: Prng;
  readonly options: WorldOptions;
  readonly network: MemoryNetwork;
  readonly links: Links;
  /** The current members of the cluster. */
  readonly directors: DirectorMachine[] = [];
  private readonly founders: readonly DirectorMachine[];
  readonly workers: WorkerMachine[] = [];
  /** Workers that have the id of another one by mistake. */
  readonly twins: WorkerMachine[] = [];
  readonly clients: ClientMachine[] = [];
  readonly checks = new Checks(this);
  readonly progress = new Progress(this);
  readonly calls = new Calls();
  readonly history = new KvHistory();
  readonly locks = new HeldLocks();
  readonly standbyLocks = new HeldLocks();
  readonly watches: WatchRecord[] = [];
  readonly oldReads: OldRead[] = [];
  readonly lists = new Lists(this);
  readonly operator = new Operator(this);
  /** Creates a logger for a machine, for debugging a single run. */
  readonly logger: ((machine: Machine) => Logger) | undefined;
  /** Clients start no new operations. */
  isQuiet = false;
  /** Directors are always started with the current addresses of the others, because too many have moved. */
  knowsAddresses = false;
  /** When one side of a connection was last lost. */
  lostMs = Number.NEGATIVE_INFINITY;
  /** When a director last moved to a new address. */
  movedMs = Number.NEGATIVE_INFINITY;
  /** When a twin was last seen in the registry, in the place of a worker that had been down. */
  twinListedMs = Number.NEGATIVE_INFINITY;
  /** Until when the registry may list workers that have left silently. */
  listedUntilMs = 0;
  private readonly cuts: Cuts;
  /** By group. */
  private readonly safety = new Map<GroupId, RaftSafety>();
  private hosts = 0;

  constructor(seed: number, changes: Partial<WorldOptions> = {}, logger?: World['logger']) {
    this.random = new Prng(`whole ${seed}`);
    this.logger = logger;
    this.options = { ...drawOptions(this.random.fork('options')), ...changes };
    const { latencyMsMax, lossRate, hasClosedPorts, hasResets, link } = this.options;
    this.links = new Links(this.clock, this.random.fork('links'), link);
    const random = this.random.fork('network');
    this.network = createMemoryNetwork({
      clock: this.clock,
      random,
      latencyMs: MIN_LATENCY_MS,
      independentStreams: link !== undefined,
      extraDelayMs: (from, to, bytes = 0) => {
        // QUIC retransmits a lost packet after about one round trip, or after a timeout if it was the last one.
        const resendMs = random.chance(lossRate) ? (random.chance(0.5) ? 2 : 6) * latencyMsMax + 10 : 0;
        return random.float() * latencyMsMax + resendMs + this.links.pass(from.host, to.host, bytes);
      },
      resendDelayMs: (heldMs) => random.float() * heldMs,
      resolve: (host) => (host.endsWith('.sim') ? this.hostOf(host.slice(0, -'.sim'.length)) : host),
      refusesUnusedPorts: hasClosedPorts,
      resets: hasResets,
      datagramLossRate: lossRate,
      datagramDuplicateRate: lossRate / 2,
    });
    this.cuts = new Cuts(this.network, () => this.nowMs);
    for (let number = 1; number <= this.options.directors; number += 1) {
      this.directors.push(new DirectorMachine(this, `d${number}`));
    }
    this.founders = [...this.directors];
    for (let number = 1; number <= this.options.workers; number += 1) {
      this.workers.push(new WorkerMachine(this, 'worker', `w${number}`));
    }
    for (let number = 1; number <= this.options.clients; number += 1) {
      this.clients.push(new ClientMachine(this, 'client', `c${number}`));
    }
  }

  get nowMs(): number {
    return this.clock.nowMs();
  }

  get machines(): readonly Machine[] {
    return [...this.directors, ...this.workers, ...this.clients];
  }

  get leader(): DirectorMachine | undefined {
    return this.directors.find((director) => director.isLeading);
  }

  safetyOf(group: GroupId): RaftSafety {
    const safety = this.safety.get(group) ?? new RaftSafety();
    this.safety.set(group, safety);
    return safety;
  }

  /** An address that no machine had before. */
  newHost(): string {
    this.hosts += 1;
    return `10.0.${this.hosts >> 8}.${this.hosts & 255}`;
  }

  private hostOf(id: string): string {
    return this.machines.find((machine) => machine.id === id)?.host ?? id;
  }

  /**
   * The `peers` option of a bootstrap director.
   *
   * @param isOld whether it is unchanged since bootstrap, although directors have moved
   */
  peersOf(self: DirectorMachine, isOld: boolean): string[] {
    if (!isOld || this.knowsAddresses) return this.directors.map(({ id, advertised }) => `${id}=${advertised}`);
    return this.founders.map(
      ({ id, advertised, firstAdvertised }) => `${id}=${id === self.id ? advertised : firstAdvertised}`,
    );
  }

  /**
   * The `join` option of a later director: the addresses of the others, or of the bootstrap directors if there are no
   * others.
   */
  joinAddresses(self: DirectorMachine): string[] {
    const others = this.directors.filter((director) => director !== self);
    return others.length > 0
      ? others.map(({ advertised }) => advertised)
      : this.founders.map(({ firstAdvertised }) => firstAdvertised);
  }

  /** One or two directors to configure a worker or client with. One of them can start, if any can. */
  someDirectors(random: Prng): string[] {
    const all = random.shuffle([...this.directors]).slice(0, 1 + random.int(2));
    if (all.every(({ isOutOfUse }) => isOutOfUse)) all.push(...this.directors.filter(({ isOutOfUse }) => !isOutOfUse));
    return all.map((director) => director.advertised);
  }

  /** A node that has not found the cluster yet knows only the addresses that it was started with. */
  tellNewAddresses(): void {
    for (const machine of [...this.workers, ...this.clients]) {
      if (!machine.isUp || machine.hasJoined) continue;
      machine.kill();
      machine.start();
    }
  }

  after(delayMs: number, run: () => void): void {
    this.clock.setTimer(delayMs, run);
  }

  /** Lets time pass until `isDone` returns true. Stops at the first violation. @throws Violation */
  async run(maxMs: number, isDone: () => boolean = () => false): Promise<boolean> {
    const done = await this.clock.runUntil(() => this.checks.violation !== undefined || isDone(), maxMs);
    this.checks.assertNone();
    return done;
  }

  /** Like {@link run}, but the time that links need for their bytes does not count, up to `TRANSFERS_MS_MAX`. */
  async runWithTransfers(maxMs: number, isDone: () => boolean): Promise<boolean> {
    const startMs = this.nowMs;
    for (let leftMs = maxMs; this.nowMs - startMs < maxMs + TRANSFERS_MS_MAX;) {
      if (await this.run(leftMs, isDone)) return true;
      leftMs = startMs - this.links.agoMs(maxMs);
      if (leftMs < 1) break;
    }
    return false;
  }

  /**
   * Expects an operation of a machine to end within its timeout. Time during which the machine is paused or starved
   * does not count.
   */
  expectEnd(machine: Machine, timeoutMs: number, what: string, hasEnded: () => boolean): void {
    const { lives } = machine;
    const startedMs = this.nowMs;
    const look = (): void => {
      if (hasEnded() || machine.lives !== lives || !machine.isUp) return;
      const { healthySinceMs } = machine;
      const isExcused = this.nowMs - healthySinceMs < Math.min(timeoutMs, this.nowMs - startedMs) + TOLERANCE_MS;
      if (healthySinceMs > startedMs && isExcused) this.after(TOLERANCE_MS, look);
      else this.checks.fail(`${what} of ${machine.id} has no result after ${Math.round(this.nowMs - startedMs)} ms`);
    };
    this.after(timeoutMs * CLOCK_TOLERANCE + TOLERANCE_MS, look);
  }

  /** Drops all packets from one machine to another. Returns a function that ends this cut. */
  cut(from: Machine, to: Machine): () => void {
    return from === to ? () => undefined : this.cuts.cut(from, to);
  }

  /** Ends all cuts. */
  heal(): void {
    this.cuts.endAll();
  }

  /** The time since which packets pass between two machines in both directions; `Infinity` while they do not. */
  connectedSinceMs(a: Machine, b: Machine): number {
    return this.cuts.connectedSinceMs(a, b);
  }

  /** The time by which everything sent between two machines during the last cut has arrived. */
  arrivedMs(a: Machine, b: Machine): number {
    return this.cuts.arrivedMs(a, b);
  }

  /** One side of some connections between two machines is lost. */
  loseConnections(from: Machine, to: Machine, random: Prng): void {
    if (from === to) return;
    this.lostMs = this.nowMs;
    this.cuts.noteLoss(from, to);
    from.loseConnections(to, random);
  }
}

const MIN_LATENCY_MS = 0.1;
/** Ends a run whose transfers never do. */
const TRANSFERS_MS_MAX = 120_000;
/** How long a call may exceed its timeout. */
const TOLERANCE_MS = 300;
const CLOCK_TOLERANCE = 1.1;

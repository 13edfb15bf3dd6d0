import {
  type Clock,
  formatAddress,
  Prng,
  processHealth,
  type Random,
  type SocketAddress,
  sameAddress,
} from '../../base/index.js';
import { anyDirectorAt, type Directors } from '../../discovery/index.js';
import type { NodeChannel } from '../../rpc/index.js';
import { type DirectorAnswer, HedgedCall, type HedgedRequest } from './hedged-call.js';

export interface LinkDependencies {
  readonly directors: Directors;
  readonly clock: Clock;
  readonly random: Random;
}

/** A request about a worker's own record. */
export type DirectorRequest = Omit<HedgedRequest, 'candidates' | 'hedgeMs' | 'searchMs'>;

/**
 * Decides which directors a worker asks, and how long it waits for each. The worker stays connected to the director that
 * answered last.
 *
 * Each worker ranks the directors by a hash of its id and their addresses. It falls back to them in that order, and
 * returns to its first choice from time to time. So workers spread evenly, and a new or restarted director attracts only
 * its own share.
 */
export class DirectorLink {
  private readonly directors: Directors;
  private readonly deps: LinkDependencies;
  private readonly workerId: string;
  private readonly onDisconnect: () => void;
  private held: { readonly director: SocketAddress; readonly channel: NodeChannel; release(): void } | undefined;
  private readonly rankings = new WeakMap<readonly SocketAddress[], readonly SocketAddress[]>();
  /** The latency of the slowest recent answer. */
  private slowestMs = 0;
  /** When the worker next tries its first choice; `undefined` while it is there. */
  private returnAtMs: number | undefined;
  private returnDelayMs = RETURN_MS;

  /** @param onDisconnect called when the connection to the director that answered last has ended */
  constructor(deps: LinkDependencies, workerId: string, onDisconnect: () => void) {
    this.deps = deps;
    this.workerId = workerId;
    this.onDisconnect = onDisconnect;
    this.directors = deps.directors;
    this.directors.prefer(this.ranked(this.directors.list()));
  }

  /** How long an answer may take without being unusual, judging by recent ones. */
  get expectedMs(): number {
    return 2 * this.slowestMs;
  }

  /** Whether there is a connection to any director. */
  get isConnected(): boolean {
    return this.directors.list().some((director) => this.directors.channels.isConnected(anyDirectorAt(director)));
  }

  /**
   * Asks the director that a search has just found. Before the first registration, its error must reach the user instead
   * of that of another address.
   */
  askFirst(director: SocketAddress, request: DirectorRequest): Promise<DirectorAnswer> {
    const waitMs = processHealth(this.deps.clock).scale(FIRST_ANSWER_MS);
    return this.run({ ...request, candidates: [director], hedgeMs: waitMs, searchMs: waitMs });
  }

  /**
   * Asks in time for a lease of `leaseMs`. Directors that were slow recently get more time, because a search costs
   * handshakes, which make everything slower.
   *
   * @param found the director that a search has just found
   */
  ask(request: DirectorRequest, leaseMs: number, found?: SocketAddress): Promise<DirectorAnswer> {
    const shortestMs = Math.min(leaseMs / 6, HEDGE_MS_MAX);
    const { expectedMs } = this;
    // A third director must still be asked before the lease expires.
    const hedgeMs = Math.min(Math.max(shortestMs, expectedMs), 1.5 * shortestMs);
    const searchMs = Math.max(2 * shortestMs, expectedMs);
    const first = found ?? (expectedMs <= shortestMs ? this.dueReturn() : undefined);
    return this.run({ ...request, candidates: this.candidates(first), hedgeMs, searchMs });
  }

  /** Asks on behalf of a worker that is shutting down, which has little time. */
  askUrgently(request: DirectorRequest): Promise<DirectorAnswer> {
    return this.run({ ...request, candidates: this.candidates(), hedgeMs: URGENT_HEDGE_MS, searchMs: FIRST_ANSWER_MS });
  }

  close(): void {
    this.held?.release();
    this.held = undefined;
  }

  private async run(request: HedgedRequest): Promise<DirectorAnswer> {
    const { clock } = this.deps;
    const { channels } = this.directors;
    const answer = await new HedgedCall({ directors: this.directors, channels, clock }, request).run();
    this.slowestMs = Math.max(Math.min(clock.nowMs() - answer.sentMs, LATENCY_MS_MAX), this.slowestMs * LATENCY_DECAY);
    if (!request.signal.aborted) this.stayWith(answer.director);
    return answer;
  }

  private stayWith(director: SocketAddress): void {
    this.directors.use(director);
    if (this.held !== undefined && sameAddress(this.held.director, director)) return;
    this.held?.release();
    const { channel, release } = this.directors.channels.acquire(anyDirectorAt(director));
    const stopListening = channel.onState((state) => {
      if (state === 'unavailable') this.onDisconnect();
    });
    this.held = {
      director,
      channel,
      release: () => {
        stopListening();
        release();
      },
    };
  }

  private candidates(first?: SocketAddress): SocketAddress[] {
    const { held } = this;
    const connected = held?.channel.state === 'ready' ? held.director : undefined;
    // The director whose connection has ended comes last.
    const others = this.ranked(this.directors.list()).filter((each) => !held || !sameAddress(each, held.director));
    const all = [first, connected, ...others, held?.director].filter((each) => each !== undefined);
    return [...new Map(all.map((each) => [formatAddress(each), each])).values()].slice(0, CANDIDATES_MAX);
  }

  /** Returns the worker's first choice if it is time to try that again. The pauses grow while it cannot be reached. */
  private dueReturn(): SocketAddress | undefined {
    const { clock, random } = this.deps;
    const named = this.directors.members();
    const [preferred] = this.ranked(named);
    if (named.length < 2 || !preferred || !this.held || sameAddress(preferred, this.held.director)) {
      this.returnAtMs = undefined;
      this.returnDelayMs = RETURN_MS;
      return undefined;
    }
    this.returnAtMs ??= clock.nowMs() + this.returnDelayMs * (0.5 + random.float());
    if (clock.nowMs() < this.returnAtMs) return undefined;
    this.returnAtMs = undefined;
    this.returnDelayMs = Math.min(2 * this.returnDelayMs, RETURN_MS_MAX);
    return preferred;
  }

  /** Rendezvous hashing. */
  private ranked(directors: readonly SocketAddress[]): readonly SocketAddress[] {
    const ranked =
      this.rankings.get(directors) ??
      directors
        .map((director) => ({ director, rank: new Prng(`${this.workerId} ${formatAddress(director)}`).next() }))
        .sort((a, b) => a.rank - b.rank)
        .map(({ director }) => director);
    this.rankings.set(directors, ranked);
    return ranked;
  }
}

/** A cluster of 5 tolerates the loss of 2 directors. */
const CANDIDATES_MAX = 3;
/** The director may first have to find out that a former process with the same id is gone. */
const FIRST_ANSWER_MS = 2_000;
/** With a long lease, a worker still leaves a dead director within seconds. */
const HEDGE_MS_MAX = 3_000;
const URGENT_HEDGE_MS = 250;
/** A later answer more likely follows an outage, and says little about the next one. */
const LATENCY_MS_MAX = 5_000;
/** The fraction of a slow answer's latency that still counts after the next answer. */
const LATENCY_DECAY = 0.9;
/** The mean time before a worker tries its first choice. The handshakes of all workers are spread over as long. */
const RETURN_MS = 20_000;
const RETURN_MS_MAX = 300_000;

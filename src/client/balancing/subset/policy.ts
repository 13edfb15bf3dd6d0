import type { Clock, Random } from '../../../base/index.js';
import { HASHES, mix32 } from '../hash.js';
import type { RoutedWorker } from '../route.js';

export interface SubsetOptions {
  readonly clock: Clock;
  readonly random: Random;
  /** The size of a subset without load. */
  readonly sizeMin: number;
  /** The size of a subset under any load. */
  readonly sizeMax: number;
  /** A route with at most this many workers has no subset. */
  readonly meshMax: number;
  /** The option `balancing.zone`. */
  readonly zone: string | undefined;
  /** False if the strategy has to see every worker. Then only the queue uses subsets. */
  readonly limitsPicks: boolean;
}

/**
 * The order in which one client prefers workers. All its subsets follow it, so methods and filters with the same workers
 * share their connections. Each client has another order, and no coordination is needed.
 */
export class SubsetPolicy {
  readonly options: SubsetOptions;
  private readonly seed: number;
  private readonly startMs: number;
  /** The workers that were much busier than their peers, with the time until which they are passed over. */
  private readonly skippedUntilMs = new WeakMap<RoutedWorker, number>();
  private nextSkipMs = Number.NEGATIVE_INFINITY;

  constructor(options: SubsetOptions) {
    this.options = options;
    this.seed = Math.floor(options.random.float() * HASHES);
    this.startMs = options.clock.nowMs();
  }

  /** Ranks are constant within a period. */
  periodAt(nowMs: number): number {
    return Math.floor((nowMs - this.startMs) / PERIOD_MS);
  }

  /**
   * A subset consists of the workers with the lowest ranks. A rank is a uniform random number divided by the worker's
   * capacity, so the chance to be a member is proportional to that (priority sampling; Duffield, Lund and Thorup 2007).
   * In each period, some of the workers draw a new number, so that none stays in too many or too few subsets.
   */
  rankOf({ hash, capacity }: RoutedWorker, period: number): number {
    const own = mix32(hash ^ this.seed);
    const draw = Math.floor((period + (own % PERIODS_PER_DRAW)) / PERIODS_PER_DRAW);
    return (mix32(own + draw) + 0.5) / HASHES / capacity;
  }

  isSkipped(worker: RoutedWorker, nowMs: number): boolean {
    return nowMs < (this.skippedUntilMs.get(worker) ?? nowMs);
  }

  /**
   * Passes over the busiest member of a subset for a while, if chance does not explain its load. It is probably in too
   * many subsets, or slow. Workers that are all equally overloaded cause no handshakes.
   */
  skipBusiest(members: readonly RoutedWorker[], nowMs: number): void {
    if (nowMs < this.nextSkipMs) return;
    let loadSum = 0;
    let capacitySum = 0;
    let busiest: RoutedWorker | undefined;
    let busiestLoad = 0;
    for (const worker of members) {
      const { reportedLoad, capacity } = worker;
      if (reportedLoad === undefined) continue;
      loadSum += reportedLoad;
      capacitySum += capacity;
      if (busiest !== undefined && reportedLoad / capacity <= busiestLoad / busiest.capacity) continue;
      busiest = worker;
      busiestLoad = reportedLoad;
    }
    if (busiest === undefined) return;
    // Calls that arrive independently have a Poisson distribution, whose variance is its mean.
    const expected = (loadSum / capacitySum) * busiest.capacity;
    if (busiestLoad <= expected + DEVIATIONS * Math.sqrt(expected + 1)) return;
    busiest.reportedLoad = undefined;
    this.skippedUntilMs.set(busiest, nowMs + SKIP_MS);
    this.nextSkipMs = nowMs + SKIP_INTERVAL_MS;
  }
}

const PERIOD_MS = 30_000;
const PERIODS_PER_DRAW = 10;
/** By how many standard deviations a worker's load has to exceed the mean. */
const DEVIATIONS = 2;
const SKIP_MS = 60_000;
/** Each replacement costs a handshake. */
const SKIP_INTERVAL_MS = 1_000;

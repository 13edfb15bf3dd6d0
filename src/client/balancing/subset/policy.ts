import { type Clock, HASHES, mixBits, type Random } from '../../../base/index.js';
import type { RoutedWorker } from '../route.js';

export interface SubsetOptions {
  readonly clock: Clock;
  readonly random: Random;
  /** The size of a subset without load. */
  readonly sizeMin: number;
  /** The size of a subset under any load. */
  readonly sizeMax: number;
  /** How many workers outside a subset are asked for slots at a time. */
  readonly searchSize: number;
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
export class SubsetPolicy<L extends RoutedWorker> {
  readonly options: SubsetOptions;
  private readonly seed: number;
  private readonly startMs: number;
  /** The workers that were much busier than their peers, with the time until which they are passed over. */
  private readonly skippedUntilMs = new WeakMap<RoutedWorker, number>();
  private nextSkipMs = Number.NEGATIVE_INFINITY;
  /** When the steps of all searches so far would have ended at the slow rate. This is a token bucket in the form of a time. */
  private searchedUntilMs = Number.NEGATIVE_INFINITY;
  private readonly known: () => readonly L[];
  private order: { readonly known: readonly L[]; readonly period: number; readonly sorted: readonly L[] } | undefined;

  /** @param known returns all workers, as the same list until they change */
  constructor(options: SubsetOptions, known: () => readonly L[]) {
    this.known = known;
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
    const own = mixBits(hash ^ this.seed);
    const draw = Math.floor((period + (own % PERIODS_PER_DRAW)) / PERIODS_PER_DRAW);
    return (mixBits(own + draw) + 0.5) / HASHES / capacity;
  }

  /** All workers, by ascending rank. */
  sorted(period: number): readonly L[] {
    const known = this.known();
    if (this.order?.known !== known || this.order.period !== period) {
      const ranked = known.map((worker) => ({ worker, rank: this.rankOf(worker, period) }));
      this.order = { known, period, sorted: ranked.sort((a, b) => a.rank - b.rank).map(({ worker }) => worker) };
    }
    return this.order.sorted;
  }

  /** Whether a search for a free slot may connect to further workers now. */
  takeSearchStep(nowMs: number): boolean {
    if (nowMs < this.searchedUntilMs) return false;
    this.searchedUntilMs = Math.max(this.searchedUntilMs, nowMs - FAST_STEPS * SLOW_STEP_MS) + SLOW_STEP_MS;
    return true;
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
    // The margin is about one standard deviation: independent calls have a Poisson distribution, whose variance is its mean.
    const expected = (loadSum / capacitySum) * busiest.capacity;
    if (busiestLoad <= expected + Math.sqrt(expected + 1)) return;
    busiest.reportedLoad = undefined;
    this.skippedUntilMs.set(busiest, nowMs + SKIP_MS);
    this.nextSkipMs = nowMs + SKIP_INTERVAL_MS;
  }
}

/** The interval between the steps of a long search. */
export const SLOW_STEP_MS = 5_000;
/** All searches of a client together slow down after this many quick steps, which ask about 250 workers. */
const FAST_STEPS = 50;
/** A subset remembers the peak load of two periods, so it shrinks within a minute. */
const PERIOD_MS = 30_000;
/** Each worker draws a new rank every 5 minutes, so a subset changes gradually over that time. */
const PERIODS_PER_DRAW = 10;
const SKIP_MS = 60_000;
/** Each replacement costs a handshake. */
const SKIP_INTERVAL_MS = 1_000;

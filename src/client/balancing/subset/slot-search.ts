import { isHealthy, type RoutedWorker, type WorkerRoute } from '../route.js';
import { SLOW_STEP_MS, type SubsetPolicy } from './policy.js';

/**
 * Looks for a free slot outside a subset whose members are all at capacity. It goes through the route a few workers at a
 * time, new ones first, and stays with them while slots are granted. A long search slows down: all workers are then
 * probably busy, and handshakes would only add to their load.
 */
export class SlotSearch<L extends RoutedWorker> {
  private readonly route: WorkerRoute<L>;
  private readonly policy: SubsetPolicy<L>;
  private asked: readonly L[] = [];
  /** The latest workers that have joined the route or changed. */
  private fresh: readonly L[] = [];
  /** The index in the route of the last worker that was asked. */
  private cursor: number;
  /** How far the cursor has moved since calls began to wait. */
  private distance = 0;
  private steppedMs = Number.NEGATIVE_INFINITY;
  private starvedMs = Number.NEGATIVE_INFINITY;

  constructor(route: WorkerRoute<L>, policy: SubsetPolicy<L>) {
    this.route = route;
    this.policy = policy;
    this.cursor = policy.options.random.int(route.workers.length);
  }

  /** Must be called for each change of the route. */
  follow(worker: L, isPresent: boolean): void {
    this.fresh = this.fresh.filter((other) => other !== worker);
    if (!isPresent) this.asked = this.asked.filter((other) => other !== worker);
    else if (isHealthy(worker)) this.fresh = [worker, ...this.fresh].slice(0, this.policy.options.searchSize);
  }

  /** Must be called when the route was rebuilt. */
  dropDeparted(): void {
    const isPresent = (worker: L): boolean => this.route.workers.includes(worker);
    this.asked = this.asked.filter(isPresent);
    this.fresh = this.fresh.filter(isPresent);
  }

  /** Returns the workers of the subset, and those that the search has reached. */
  extend(subset: readonly L[]): readonly L[] {
    return subset.concat(this.asked.filter((worker) => !subset.includes(worker)));
  }

  /** Moves on to the next workers if the current ones have had time to answer. */
  advance(subset: readonly L[]): void {
    const { workers } = this.route;
    const { clock, searchSize } = this.policy.options;
    const nowMs = clock.nowMs();
    if (nowMs - this.starvedMs > NEW_SEARCH_MS) this.distance = 0;
    this.starvedMs = nowMs;
    if (this.asked.some(({ isDialing }) => isDialing)) this.steppedMs = nowMs;
    const hasAskedAll = this.distance >= workers.length && this.fresh.length === 0;
    const pauseMs = hasAskedAll ? SLOW_STEP_MS : STEP_MS + ROUND_TRIPS * (subset[0]?.rttMs ?? 0);
    const isDue = nowMs - this.steppedMs >= pauseMs && subset.length < workers.length;
    if (!isDue || !this.policy.takeSearchStep(nowMs)) return;

    const inSubset = new Set(subset);
    const next = new Set(this.fresh.filter((worker) => !inSubset.has(worker)));
    for (let seen = 0; seen < workers.length && next.size < searchSize; seen += 1) {
      this.cursor = (this.cursor + 1) % workers.length;
      this.distance += 1;
      const worker = workers[this.cursor] as L;
      if (isHealthy(worker) && !inSubset.has(worker)) next.add(worker);
    }
    for (const worker of this.asked) if (!inSubset.has(worker) && !next.has(worker)) worker.release?.();
    this.asked = [...next];
    this.fresh = [];
    this.steppedMs = nowMs;
  }
}

const STEP_MS = 100;
/** For the rest of a resumed handshake, the hello and the request. */
const ROUND_TRIPS = 3;
/** After this long without waiting calls, the workers that were busy may be free. */
const NEW_SEARCH_MS = 1_000;

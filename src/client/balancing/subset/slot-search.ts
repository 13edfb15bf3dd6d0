import { isHealthy, type RoutedWorker, type WorkerRoute } from '../route.js';
import type { SubsetOptions } from './policy.js';

/**
 * Looks for a free slot outside a subset whose members are all at capacity. It goes through the route a few workers at a
 * time, and stays with them while slots are granted. A long search slows down: all workers are then probably busy, and
 * handshakes would only add to their load.
 */
export class SlotSearch<L extends RoutedWorker> {
  private readonly route: WorkerRoute<L>;
  private readonly options: SubsetOptions;
  private asked: readonly L[] = [];
  /** The index in the route of the next worker to ask. */
  private cursor: number;
  private nextStepMs = Number.NEGATIVE_INFINITY;
  /** When the steps so far would have ended at the slow rate. This is a token bucket in the form of a time. */
  private paidUntilMs = Number.NEGATIVE_INFINITY;

  constructor(route: WorkerRoute<L>, options: SubsetOptions) {
    this.route = route;
    this.options = options;
    this.cursor = options.random.int(route.workers.length);
  }

  /** Returns the workers of the subset, and those that the search has reached. */
  extend(subset: readonly L[]): readonly L[] {
    this.asked = this.asked.filter((worker) => this.route.workers.includes(worker) && !subset.includes(worker));
    return subset.concat(this.asked);
  }

  /** Moves on to the next workers if the current ones have had time to answer. */
  advance(subset: readonly L[]): void {
    const { workers } = this.route;
    const nowMs = this.options.clock.nowMs();
    if (nowMs < this.nextStepMs || subset.length >= workers.length) return;
    const inSubset = new Set(subset);
    const next: L[] = [];
    for (let seen = 0; seen < workers.length && next.length < WORKERS_PER_STEP; seen += 1) {
      this.cursor = (this.cursor + 1) % workers.length;
      const worker = workers[this.cursor] as L;
      if (isHealthy(worker) && !inSubset.has(worker)) next.push(worker);
    }
    for (const worker of this.asked) if (!inSubset.has(worker)) worker.release?.();
    this.asked = next;
    this.paidUntilMs = Math.max(this.paidUntilMs, nowMs - FAST_STEPS * SLOW_STEP_MS) + SLOW_STEP_MS;
    const answerMs = FAST_STEP_MS + ROUND_TRIPS * (subset[0]?.rttMs ?? 0);
    this.nextStepMs = Math.max(nowMs + answerMs, this.paidUntilMs);
  }
}

const WORKERS_PER_STEP = 5;
const FAST_STEP_MS = 100;
/** For the handshakes of the fallback transport, the hello and the request. */
const ROUND_TRIPS = 4;
const FAST_STEPS = 50;
const SLOW_STEP_MS = 5_000;

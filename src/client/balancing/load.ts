/** The definition of a worker's load, for the built-in strategies and the queue. */
import { type Clock, Tally } from '../../base/index.js';

/** The figures of a `Candidate` from which its load follows. */
interface LoadFigures {
  readonly outstanding: number;
  readonly slotsToRequest?: number;
  readonly othersLoad: number;
  readonly streams?: OpenStreams;
  readonly weight: number;
}

/** The streams of replies that are open at one worker. They are part of its `outstanding` and `othersLoad`. */
export class OpenStreams {
  own = 0;
  others = 0;
  private readonly ownByMethod = new Tally();
  private readonly othersByMethod = new Map<string, number>();

  of(method: string): number {
    return this.ownByMethod.of(method) + (this.othersByMethod.get(method) ?? 0);
  }

  /** Counts a stream of this client that begins (1) or ends (-1). */
  count(by: 1 | -1, method: string): void {
    this.own += by;
    this.ownByMethod.add(method, by);
  }

  /** @param reported the streams of all clients by method, as the worker has reported them */
  update(reported: ReadonlyMap<string, number>): void {
    this.forgetOthers();
    for (const [method, count] of reported) {
      const others = Math.max(count - this.ownByMethod.of(method), 0);
      this.othersByMethod.set(method, others);
      this.others += others;
    }
  }

  forgetOthers(): void {
    this.others = 0;
    if (this.othersByMethod.size > 0) this.othersByMethod.clear();
  }
}

/** A worker's recent failures of one method. */
interface Failures {
  /** A moving average of its outcomes, from 0 (successes) to 1 (failures). */
  rate: number;
  readonly failedMs: number;
  /** How long after the last one the failures lower its health. */
  memoryMs: number;
  hasSucceeded: boolean;
}

/**
 * The load of the workers for the calls of one method.
 *
 * A worker that fails calls immediately has none in flight, and would attract all of them ("Site Reliability Engineering",
 * chapter 20). So its load is divided by its health, which falls when it fails this method more often than the others do.
 * Failures fade with the calls that are placed, and expire when there are none.
 *
 * Health is a factor, because a fixed penalty per failure would be too small when many clients share the workers: each sees
 * only its own failures, but the load of all.
 */
export class MethodLoad {
  /** Whether the method has a stream of replies. */
  isStream = false;
  private readonly method: string;
  private readonly clock: Pick<Clock, 'nowMs'>;
  /** Negligible ones are removed. */
  private readonly failures = new Map<LoadFigures, Failures>();
  /** The workers among which the last call was placed. */
  private candidates: readonly LoadFigures[] = [];
  /** The failure rate of the workers that complete calls, which is therefore no single worker's fault. */
  private commonRate = 0;

  /** @param clock is needed only if failures are counted */
  constructor(method: string, clock: Pick<Clock, 'nowMs'> = { nowMs: () => 0 }) {
    this.method = method;
    this.clock = clock;
  }

  /** The calls like the new one, including itself, per unit of weight and health. Other calls only break ties. */
  of(worker: LoadFigures): number {
    const alike = this.callsAlike(worker);
    const rest = Math.max(worker.outstanding + worker.othersLoad - alike, 0);
    const calls = alike + (worker.slotsToRequest ?? 0) + 1 + rest / (rest + 1);
    return calls / (worker.weight * Math.max(this.healthOf(worker), HEALTH_MIN));
  }

  /**
   * The in-flight calls with which a new one is compared. An open stream may be an idle feed or a transcode, and only its
   * method tells which. So a stream is compared with those of its method, and any other call with all that are no streams.
   */
  callsAlike({ outstanding, othersLoad, streams }: LoadFigures): number {
    if (streams === undefined) return outstanding + othersLoad;
    if (this.isStream) return streams.of(this.method);
    return outstanding - streams.own + Math.max(othersLoad - streams.others, 0);
  }

  /** From 1 for a worker whose failures may be chance, down to 0 for one that should get no call if another can take it. */
  healthOf(worker: LoadFigures): number {
    if (this.failures.size === 0) return 1;
    const ownRate = (this.rateOf(worker) - this.commonRate) / (1 - this.commonRate);
    return Math.min(Math.max(2 - ownRate / CHANCE_RATE, 0), 1);
  }

  /** Call this before each choice of a worker. */
  onPick(candidates: readonly LoadFigures[]): void {
    this.candidates = candidates;
    if (this.failures.size === 0) return;
    this.age(1 / Math.max(candidates.length, 1));
    // While no worker is busy, a failing one attracts no more calls than the others.
    if (!candidates.every((worker) => this.callsAlike(worker) === 0)) return;
    for (const failures of this.failures.values()) failures.memoryMs = MEMORY_MS_MIN;
  }

  onSuccess(worker: LoadFigures): void {
    if (this.endsCommonOutage(worker)) for (const each of this.candidates) this.failures.delete(each);
    const rate = this.rateOf(worker);
    this.commonRate += COMMON_WEIGHT * (rate - this.commonRate);
    const failures = this.failures.get(worker);
    if (failures === undefined) return;
    failures.rate = rate - this.outcomeWeight * rate;
    failures.hasSucceeded = true;
  }

  /**
   * Counts a failure that is the worker's fault. Calls may be minutes apart, and then take an hour, so the memory grows with the
   * time between consecutive failures. Otherwise each such call would find them expired, and the worker idle.
   */
  onFailure(worker: LoadFigures): void {
    const failedMs = this.clock.nowMs();
    const last = this.failures.get(worker);
    const isConsecutive = last !== undefined && !last.hasSucceeded;
    const memoryMs = isConsecutive ? Math.max(last.memoryMs, 2 * (failedMs - last.failedMs)) : MEMORY_MS_MIN;
    const before = isConsecutive ? last.rate : this.rateOf(worker);
    const rate = before + this.outcomeWeight * (1 - before);
    this.failures.set(worker, { rate, failedMs, memoryMs, hasSucceeded: false });
  }

  /** Lets the failures fade, so that their workers are tried again. In one round, each worker could have got one call. */
  age(rounds: number): void {
    if (this.failures.size === 0) return;
    const factor = Math.exp(-rounds / MEMORY_ROUNDS);
    for (const [worker, failures] of this.failures) {
      if (failures.rate > NEGLIGIBLE_RATE) failures.rate *= factor;
      else this.failures.delete(worker);
    }
  }

  private rateOf(worker: LoadFigures): number {
    const failures = this.failures.get(worker);
    if (failures === undefined) return 0;
    const { rate, failedMs, memoryMs } = failures;
    return this.clock.nowMs() < failedMs + memoryMs ? rate : Math.min(rate, CHANCE_RATE);
  }

  /** If all workers were failing, the first that succeeds is no better than those that have not had a call since. */
  private endsCommonOutage(succeeded: LoadFigures): boolean {
    const isFailing = (worker: LoadFigures): boolean => this.healthOf(worker) < 1;
    const { candidates } = this;
    return isFailing(succeeded) && candidates.length > 1 && candidates.every(isFailing);
  }

  /** The weight of the latest outcome in a failure rate. The more common failures are, the less one of them means. */
  private get outcomeWeight(): number {
    return (1 - this.commonRate) ** 2 / 4;
  }
}

const COMMON_WEIGHT = 1 / 32;
/** A worker's health falls when it fails this share of the calls that others would complete, and is 0 at twice that. */
const CHANCE_RATE = 0.3;
const NEGLIGIBLE_RATE = 0.01;
const MEMORY_ROUNDS = 48;
const MEMORY_MS_MIN = 10_000;
/** If all workers fail, their in-flight calls still decide. */
const HEALTH_MIN = 1e-6;

import { type Clock, type LoopBudget, loopBudget, type Timer } from '../../base/index.js';
import type { BackloggedCall } from './backlog-flows.js';
import { type BacklogTotals, MethodBacklog } from './method-backlog.js';

/**
 * The application calls that wait for the event loop. Normally there are none: a handler starts as soon as its request is read.
 * When handlers cannot keep up, requests are still read, and wait here instead of in their lanes. So cancellations and
 * control traffic are not stuck behind them, and the server can choose what runs next.
 *
 * Slices of handlers alternate with reading, and the methods get equal shares of the time.
 */
export class Backlog {
  /** Whether a slice is scheduled or running. New calls must then be added, so that they do not overtake. */
  isActive = false;
  private readonly clock: Clock;
  private readonly budget: LoopBudget;
  private readonly onEmpty: () => void;
  private readonly parts = new Map<unknown, MethodBacklog>();
  /** The methods with waiting calls. */
  private readonly methods = new Set<MethodBacklog>();
  private readonly totals: BacklogTotals = { size: 0, weightBytes: 0, usedMs: 0 };
  private lastSequence = 0;
  private nonEmptySinceMs = 0;
  /** The `shareMs` of the method that ran last. */
  private shareMs = 0;
  private hasArrivals = false;
  private readUntilMs = 0;
  private sliceMs = 0;
  private startsInSlice = 0;
  /** The method whose handler the previous step has started, and when. */
  private stepMethod: MethodBacklog | undefined;
  private stepStartMs = 0;
  private timer: Timer | undefined;

  constructor(clock: Clock, onEmpty: () => void) {
    this.clock = clock;
    this.budget = loopBudget(clock, 'data');
    this.onEmpty = onEmpty;
  }

  /** The number of waiting calls. */
  get size(): number {
    return this.totals.size;
  }

  /** Whether a slice is starting calls, and has more of them. */
  get isInSlice(): boolean {
    return this.stepMethod !== undefined && this.totals.size > 0;
  }

  /** Returns the part with this key. Methods that share a part do not overtake each other. */
  partFor(key: unknown): MethodBacklog {
    const part = this.parts.get(key) ?? new MethodBacklog(this.clock, this.totals);
    this.parts.set(key, part);
    return part;
  }

  /** Reports how long a handler has blocked the event loop. After a slow one, the following calls wait here. */
  onHandlerReturned(blockedMs: number): void {
    if (blockedMs > SLOW_HANDLER_MS) this.activate();
  }

  add(method: MethodBacklog, call: BackloggedCall): void {
    if (this.totals.size === 0) this.nonEmptySinceMs = this.clock.nowMs();
    // A method saves only a little of the share that it does not use.
    if (method.size === 0) method.shareMs = Math.max(method.shareMs, this.shareMs - SAVED_SHARE_MS);
    this.methods.add(method);
    this.hasArrivals = true;
    this.activate();
    call.sequence = ++this.lastSequence;
    method.add(call);
  }

  /** Must be called when a connection is no longer congested. */
  wake(): void {
    if (this.totals.size > 0) this.activate();
  }

  private readonly activate = (): void => {
    if (this.isActive) return;
    this.isActive = true;
    this.timer?.cancel();
    this.readUntilMs = this.clock.nowMs() + READ_MS_MAX;
    this.defer(this.beginSlice);
  };

  private readonly beginSlice = (): void => {
    // An iteration reads only a limited number of datagrams, and more may have arrived during a slow handler.
    if (this.hasArrivals && this.clock.nowMs() < this.readUntilMs) {
      this.hasArrivals = false;
      this.defer(this.beginSlice);
      return;
    }
    // Each handler gets its own callback, so that the time of its microtasks is known before the next one starts.
    const steps = 2 * this.startsInSlice + STEPS_MIN;
    this.sliceMs = 0;
    this.startsInSlice = 0;
    for (let count = 0; count < steps; count++) this.defer(this.step);
    this.defer(this.endSlice);
  };

  private readonly step = (): void => {
    const nowMs = this.endStep();
    const method = this.isSliceOver() ? undefined : this.nextMethod(nowMs);
    if (method === undefined) return;
    this.stepMethod = method;
    this.stepStartMs = nowMs;
    this.shareMs = Math.max(this.shareMs, method.shareMs);
    this.startsInSlice += 1;
    method.startNext(nowMs);
  };

  /** Charges the previous step to its method, and returns the current time. */
  private endStep(): number {
    const nowMs = this.clock.nowMs();
    if (this.stepMethod === undefined) return nowMs;
    const tookMs = nowMs - this.stepStartMs;
    this.stepMethod.charge(tookMs);
    this.stepMethod = undefined;
    this.sliceMs += tookMs;
    return nowMs;
  }

  private readonly endSlice = (): void => {
    const nowMs = this.endStep();
    this.budget.spend('handlers', this.sliceMs);
    this.isActive = this.isSliceOver() || this.nextMethod(nowMs) !== undefined;
    if (this.isActive) {
      this.readUntilMs = nowMs + Math.min(READ_MS_MAX, this.sliceMs);
      this.defer(this.beginSlice);
    } else if (this.methods.size > 0) {
      const pausesMs = [...this.methods].map(({ pacer }) => Math.ceil(pacer.dueMs - nowMs)).filter((ms) => ms > 0);
      this.timer = this.clock.setTimer(Math.min(RECHECK_MS, ...pausesMs), this.activate);
    }
    if (this.totals.size === 0) this.onEmpty();
  };

  private isSliceOver(): boolean {
    return this.sliceMs >= this.budget.sliceMs('handlers');
  }

  /** A brief backlog runs in the order of arrival. After that, the method that has had the least time is next. */
  private nextMethod(nowMs: number): MethodBacklog | undefined {
    const isBrief = nowMs - this.nonEmptySinceMs < BRIEF_MS;
    let next: MethodBacklog | undefined;
    let nextRank = Number.POSITIVE_INFINITY;
    for (const method of this.methods) {
      if (method.size === 0) this.methods.delete(method);
      const call = method.peek(nowMs);
      if (call === undefined) continue;
      const rank = isBrief ? call.sequence : method.shareMs;
      if (rank >= nextRank) continue;
      next = method;
      nextRank = rank;
    }
    return next;
  }

  private defer(run: () => void): void {
    if (this.clock.defer === undefined) this.clock.setTimer(0, run);
    else this.clock.defer(run);
  }
}

const SLOW_HANDLER_MS = 2;
/** Reading gets as much time as the previous slice took, up to this. */
const READ_MS_MAX = 10;
/** A paced method is due earlier when its last handler ends, and a congested connection may close. */
const RECHECK_MS = 10;
const STEPS_MIN = 2;
/** Once a backlog has lasted this long, each method gets equal time, so that a flood of one does not starve others. */
const BRIEF_MS = 100;
const SAVED_SHARE_MS = 10;

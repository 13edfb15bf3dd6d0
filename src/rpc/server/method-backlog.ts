import { type Clock, LIMITS } from '../../base/index.js';
import { CallGroups } from '../overload/call-groups.js';
import { expiredError, shedError } from '../overload/errors.js';
import { hasWaited } from '../overload/load-shedder.js';
import { StartPacer } from '../overload/start-pacer.js';
import { BacklogFlows, type BackloggedCall, type Flow, isCongested } from './backlog-flows.js';

/** The part of the `Backlog` for one method, or for several whose calls keep their order. */
export class MethodBacklog {
  size = 0;
  /** The method's position in the division of time. It grows with the time that its handlers take. */
  shareMs = 0;
  readonly pacer = new StartPacer();
  readonly groups = new CallGroups();
  private readonly clock: Clock;
  private readonly totals: BacklogTotals;
  private readonly flows = new BacklogFlows();
  private usedMs = 0;
  private sweepDueMs = Number.NEGATIVE_INFINITY;

  constructor(clock: Clock, totals: BacklogTotals) {
    this.clock = clock;
    this.totals = totals;
  }

  /** Returns whether a call that has not waited may bypass the backlog. If so, the method has spare capacity. */
  tryBypass(nowMs: number): boolean {
    if (this.size > 0 || !this.pacer.isIdle(nowMs)) return false;
    this.groups.onIdle(nowMs);
    if (this.groups.isOverloaded(nowMs)) return false;
    this.pacer.reset();
    return true;
  }

  add(call: BackloggedCall): void {
    const flow = this.flows.flowOf(call);
    const beforeBytes = flow.weightBytes;
    flow.calls.push(call);
    call.group.enter(call);
    this.count(1, flow, call);
    if (this.isFull(flow)) this.makeSpace(flow, beforeBytes);
  }

  charge(tookMs: number): void {
    this.shareMs += tookMs;
    this.usedMs += tookMs;
    this.totals.usedMs += tookMs;
  }

  /** The oldest call of the next flow, if any call may start now. */
  peek(nowMs: number): BackloggedCall | undefined {
    return this.pacer.dueMs <= nowMs ? this.flows.next()?.calls[0] : undefined;
  }

  startNext(nowMs: number): void {
    if (nowMs >= this.sweepDueMs && this.groups.isOverloaded(nowMs)) this.sweep(nowMs);
    const flow = this.flows.next();
    // A certificate keeps its turn if all calls of that flow were shed.
    if (flow !== undefined && this.startFrom(flow)) this.flows.markServed(flow);
  }

  /** Among many flows, the calls of each would otherwise time out before its turn. */
  private sweep(nowMs: number): void {
    this.sweepDueMs = nowMs + SWEEP_MS;
    for (const flow of this.flows) this.shedFrom(flow, nowMs);
  }

  private shedFrom(flow: Flow, nowMs: number): void {
    const { calls } = flow;
    while (calls[0]?.group.sheds(calls[0], nowMs)) this.reject(this.remove(flow, 0), nowMs);
  }

  /** A flow may use as much memory as remains free, so there is always space for other flows. */
  private isFull({ calls, weightBytes }: Flow): boolean {
    return calls.length > 0 && weightBytes > LIMITS.backlogBytesMax - this.totals.weightBytes;
  }

  /** Keeps a full flow from growing by the call that was just added. */
  private makeSpace(flow: Flow, beforeBytes: number): void {
    const nowMs = this.clock.nowMs();
    const mayShed = (call: BackloggedCall): boolean => call.group.affects(call, nowMs) && hasWaited(call, nowMs);
    while (this.isFull(flow) && mayShed(flow.calls[0] as BackloggedCall)) this.reject(this.remove(flow, 0), nowMs);
    // A burst must not be rejected. Running its calls now slows down reading, and flow control holds back the rest.
    const hasGrown = (): boolean => this.isFull(flow) && flow.weightBytes > beforeBytes;
    for (let count = 0; hasGrown() && count < forcedStartsMax(flow); count++) this.startFrom(flow);
    if (hasGrown()) this.startUnlessEnded(this.remove(flow, flow.calls.length - 1), this.clock.nowMs());
  }

  /** Rejects the calls of a flow that cannot succeed, and starts one. Returns false if none was left. */
  private startFrom(flow: Flow): boolean {
    const nowMs = this.clock.nowMs();
    const { calls } = flow;
    for (;;) {
      this.shedFrom(flow, nowMs);
      const [oldest] = calls;
      if (oldest === undefined) return false;
      const newest = calls.at(-1) as BackloggedCall;
      const next = !oldest.keepsOrder && oldest.group.prefersNewest(oldest, newest, nowMs) ? newest : oldest;
      next.group.onStart(next, nowMs);
      if (this.startUnlessEnded(this.remove(flow, next === oldest ? 0 : calls.length - 1), nowMs)) return true;
    }
  }

  private startUnlessEnded(call: BackloggedCall, nowMs: number): boolean {
    if (call.deadlineMs > nowMs && call.isAwaited()) {
      this.pacer.onStart(nowMs, call.group.isPartOfOverload(call, nowMs));
      call.start(() => this.onEnd(call, nowMs));
      return true;
    }
    if (call.deadlineMs <= nowMs) call.group.onMiss(call, nowMs);
    this.reject(call, nowMs);
    return false;
  }

  private reject(call: BackloggedCall, nowMs: number): void {
    call.reject(call.deadlineMs <= nowMs ? expiredError() : shedError('the worker is', call.method));
  }

  private onEnd(call: BackloggedCall, dequeuedMs: number): void {
    const nowMs = this.clock.nowMs();
    const idleMs = this.clock.idleMs?.();
    const otherMethodsMs = this.totals.usedMs - this.usedMs;
    call.group.onEnd(call, dequeuedMs, nowMs);
    this.pacer.onEnd(nowMs, idleMs === undefined ? 0 : nowMs - idleMs - otherMethodsMs);
  }

  private remove(flow: Flow, at: number): BackloggedCall {
    const call = (at === 0 ? flow.calls.shift() : flow.calls.splice(at, 1)[0]) as BackloggedCall;
    call.group.leave(call);
    this.count(-1, flow, call);
    if (flow.calls.length === 0) this.flows.delete(flow);
    return call;
  }

  private count(by: 1 | -1, flow: Flow, { weightBytes }: BackloggedCall): void {
    this.size += by;
    flow.weightBytes += by * weightBytes;
    this.totals.size += by;
    this.totals.weightBytes += by * weightBytes;
  }
}

/** Limits the time that one request can cost. If it is larger than this many others together, it overtakes the rest. */
function forcedStartsMax(flow: Flow): number {
  if (flow.calls[0]?.keepsOrder) return ORDERED_STARTS_MAX;
  return isCongested(flow) ? 0 : FORCED_STARTS_MAX;
}

/** Sums over all methods of a server. */
export interface BacklogTotals {
  size: number;
  weightBytes: number;
  /** The time that handlers have taken when they were started from the backlog. */
  usedMs: number;
}

const SWEEP_MS = 50;
const FORCED_STARTS_MAX = 4;
/** Makes space for the largest request of a lane. A larger one has its own stream, and so arrives in no particular order. */
const ORDERED_STARTS_MAX = 64;

import { type Clock, Rotation, type RpcError } from '../../base/index.js';
import { expiredError, shedError } from '../overload/errors.js';
import { LoadShedder, type TimedCall } from '../overload/load-shedder.js';
import { QueueDiscipline } from '../overload/queue-discipline.js';
import { StartPacer } from '../overload/start-pacer.js';

/** One method's part of the `Backlog`. It serves certificates round-robin, and likewise the flows of each. */
export class MethodBacklog {
  size = 0;
  /** The method's position in the division of time. It grows with the time that its handlers take. */
  shareMs = 0;
  readonly pacer = new StartPacer();
  private readonly method: string;
  private readonly clock: Clock;
  private readonly totals: BacklogTotals;
  private readonly shedder = new LoadShedder();
  /** No rotation and no flow is empty. */
  private readonly byCertificate = new Rotation<Rotation<Flow>>();
  private usedMs = 0;

  constructor(method: string, clock: Clock, totals: BacklogTotals) {
    this.method = method;
    this.clock = clock;
    this.totals = totals;
  }

  /** When the call that is next was read. */
  get nextArrivalMs(): number {
    return (this.nextFlow().calls[0] as BackloggedCall).arrivedMs;
  }

  /** Returns whether a call that has not waited may bypass the backlog. If so, the method has spare capacity. */
  tryBypass(nowMs: number): boolean {
    if (this.size > 0 || !this.pacer.isIdle(nowMs)) return false;
    this.shedder.onSpareCapacity(nowMs);
    if (this.shedder.isOverloaded(nowMs)) return false;
    this.pacer.reset();
    return true;
  }

  add(call: BackloggedCall): Flow {
    const { fingerprint, flowKey: key } = call;
    const flows = this.byCertificate.get(fingerprint) ?? new Rotation<Flow>();
    const flow = flows.get(key) ?? {
      fingerprint,
      key,
      calls: [],
      weightBytes: 0,
      discipline: new QueueDiscipline(this.shedder),
    };
    this.byCertificate.set(fingerprint, flows);
    flows.set(key, flow);
    flow.calls.push(call);
    this.count(1, flow, call);
    return flow;
  }

  charge(tookMs: number): void {
    this.shareMs += tookMs;
    this.usedMs += tookMs;
    this.totals.usedMs += tookMs;
  }

  startNext(): void {
    const flow = this.nextFlow();
    this.byCertificate.get(flow.fingerprint)?.markServed(flow.key);
    // A certificate keeps its turn if all calls of that flow were shed.
    if (this.startFrom(flow)) this.byCertificate.markServed(flow.fingerprint);
  }

  /** Rejects the calls of a flow that cannot succeed, and starts one. Returns false if none was left. */
  startFrom(flow: Flow): boolean {
    const nowMs = this.clock.nowMs();
    const shedOldest = (): void => this.reject(this.remove(flow, 0), nowMs);
    for (;;) {
      const at = flow.discipline.next(flow.calls, nowMs, shedOldest);
      if (at === undefined) return false;
      const call = this.remove(flow, at);
      if (call.deadlineMs > nowMs && call.isAwaited()) {
        this.pacer.onStart(nowMs, this.shedder.isOverloaded(nowMs));
        call.start(() => this.onEnd(call, nowMs));
        return true;
      }
      if (call.deadlineMs <= nowMs) this.shedder.onMiss(call, nowMs);
      this.reject(call, nowMs);
    }
  }

  private reject(call: BackloggedCall, nowMs: number): void {
    call.reject(call.deadlineMs <= nowMs ? expiredError() : shedError('the worker is', this.method));
  }

  private onEnd(call: BackloggedCall, dequeuedMs: number): void {
    const nowMs = this.clock.nowMs();
    const idleMs = this.clock.idleMs?.();
    const otherMethodsMs = this.totals.usedMs - this.usedMs;
    this.shedder.onEnd(call, dequeuedMs, nowMs);
    this.pacer.onEnd(nowMs, idleMs === undefined ? 0 : nowMs - idleMs - otherMethodsMs);
  }

  private nextFlow(): Flow {
    return this.byCertificate.find((flows) => flows.find((flow) => flow)) as Flow;
  }

  private remove(flow: Flow, at: number): BackloggedCall {
    const call = (at === 0 ? flow.calls.shift() : flow.calls.splice(at, 1)[0]) as BackloggedCall;
    const flows = this.byCertificate.get(flow.fingerprint) as Rotation<Flow>;
    this.count(-1, flow, call);
    if (flow.calls.length === 0) flows.delete(flow.key);
    if (flows.size === 0) this.byCertificate.delete(flow.fingerprint);
    return call;
  }

  private count(by: 1 | -1, flow: Flow, { messageBytes }: BackloggedCall): void {
    const weightBytes = by * (messageBytes + CALL_BYTES);
    this.size += by;
    flow.weightBytes += weightBytes;
    this.totals.size += by;
    this.totals.weightBytes += weightBytes;
  }
}

/** A call in the backlog. Either `start` or `reject` is called, once. */
export interface BackloggedCall extends TimedCall {
  readonly arrivedMs: number;
  readonly fingerprint: string;
  readonly flowKey: string;
  readonly messageBytes: number;
  /** False when the call was cancelled or its connection has ended. */
  isAwaited(): boolean;
  /** @param onEnd must be called when the call has ended */
  start(onEnd: () => void): void;
  reject(error: RpcError): void;
}

/** The waiting calls of one tenant or connection, the oldest first. */
interface Flow {
  readonly fingerprint: string;
  readonly key: string;
  readonly calls: BackloggedCall[];
  readonly discipline: QueueDiscipline;
  weightBytes: number;
}

/** Sums over all methods of a server. */
export interface BacklogTotals {
  size: number;
  weightBytes: number;
  /** The time that handlers have taken when they were started from the backlog. */
  usedMs: number;
}

/** About the memory of a waiting call without its message. */
const CALL_BYTES = 1_024;

import { RpcError } from '../../base/index.js';
import type { CallGroup } from '../overload/call-groups.js';
import { isExemptFromShedding } from '../overload/load-shedder.js';
import { requireReady } from './admission.js';
import type { BackloggedCall } from './backlog-flows.js';
import type { ConnectionCalls } from './connection-calls.js';
import type { MethodBacklog } from './method-backlog.js';
import { recordEnd } from './outcome.js';
import type { ServerCall } from './server-call.js';

/** An admitted call that waits in the server's backlog. Meanwhile it counts against no limit but its method's `concurrency`. */
export class DeferredCall implements BackloggedCall {
  readonly startedAtMs: number;
  readonly deadlineMs: number;
  sequence = 0;
  readonly method: string;
  readonly source: ConnectionCalls;
  readonly flowKey: string;
  readonly group: CallGroup;
  readonly weightBytes: number;
  private readonly call: ServerCall;
  private readonly outcome: DeferredOutcome;

  constructor(calls: ConnectionCalls, call: ServerCall, messageBytes: number, outcome: DeferredOutcome) {
    this.startedAtMs = call.startedMs - call.waitedMs;
    this.deadlineMs = call.deadlineMs;
    this.method = call.method;
    this.source = calls;
    // A node that sheds nothing starts the calls of a connection in their order of arrival.
    const isOrdered = calls.server.limits.loadShedding === false && call.served.definition.loadShedding !== true;
    this.flowKey = isOrdered ? call.trafficClass : `${call.trafficClass} ${call.fairnessKey ?? ''}`;
    const { groups } = call.served.backlog as MethodBacklog;
    this.group = groups.of(call.method, calls.peer.fingerprint, this.flowKey, calls.id);
    this.weightBytes = CALL_BYTES + messageBytes;
    for (const [name, value] of Object.entries(call.headers))
      this.weightBytes += HEADER_BYTES + name.length + value.length;
    this.call = call;
    this.outcome = outcome;
    call.queueTimer?.enter("the worker's event loop");
  }

  get isExempt(): boolean {
    return isExemptFromShedding(this.call.served.definition, this.source.server.limits);
  }

  get keepsOrder(): boolean {
    return this.call.served.definition.shardOf !== undefined;
  }

  get roundTripMs(): number {
    return this.source.roundTripMs();
  }

  isAwaited(): boolean {
    return !this.call.done && !this.source.closed;
  }

  start(onEnd: () => void): void {
    const { source: calls, call, outcome } = this;
    call.onFinish = onEnd;
    const overdue = call.queueTimer?.overdueError();
    if (overdue !== undefined) {
      this.reject(overdue);
      return;
    }
    call.queueTimer?.leave();
    try {
      calls.requireAccess(call.served);
      requireReady(calls, call.served);
      calls.requireFreeSlot(call.served, call.trafficClass);
    } catch (error) {
      outcome.reject(RpcError.from(error));
      return;
    }
    call.startedMs = calls.server.clock.nowMs();
    outcome.start();
  }

  reject(error: RpcError): void {
    if (this.isAwaited()) recordEnd(this.call, 'shed', error);
    this.outcome.reject(error);
  }
}

/** Exactly one of them is called. The call may have been stopped before `reject`. */
export interface DeferredOutcome {
  start(): void;
  reject(error: RpcError): void;
}

/** Returns the backlog in which a call has to wait, or `undefined` if its handler may start immediately. */
export function backlogFor(calls: ConnectionCalls, call: ServerCall): MethodBacklog | undefined {
  const { served, waitedMs, startedMs, deadlineMs } = call;
  if (served.backlog === undefined) return undefined;
  // Waiting would hold a slot of the method that was not reserved, or give up the slot of the node that was.
  if (served.capacity === undefined ? call.isGranted : !call.isGranted) return undefined;
  // More requests are probably buffered behind one that has waited, and perhaps its cancellation.
  const hasWaited = waitedMs > WAIT_MS_MAX || waitedMs > WAIT_SHARE_MAX * (deadlineMs - startedMs);
  const mustWait = calls.server.backlog.isActive || hasWaited || calls.hasReplyBacklog(served.name);
  return mustWait || !served.backlog.tryBypass(startedMs) ? served.backlog : undefined;
}

/** About the memory of a waiting call and of a header, without their contents. */
const CALL_BYTES = 1_024;
const HEADER_BYTES = 64;
const WAIT_MS_MAX = 50;
/** A share of the time that the call has left. */
const WAIT_SHARE_MAX = 0.1;

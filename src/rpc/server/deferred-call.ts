import { formatAddress, RpcError } from '../../base/index.js';
import type { ConnectionCalls, ServerCall } from './connection-calls.js';
import type { BackloggedCall, MethodBacklog } from './method-backlog.js';

/** An admitted call that waits in the server's backlog. Meanwhile it counts against no limit but its method's `concurrency`. */
export class DeferredCall implements BackloggedCall {
  readonly startedAtMs: number;
  readonly deadlineMs: number;
  readonly arrivedMs: number;
  readonly fingerprint: string;
  readonly flowKey: string;
  readonly messageBytes: number;
  private readonly calls: ConnectionCalls;
  private readonly call: ServerCall;
  private readonly outcome: DeferredOutcome;

  constructor(calls: ConnectionCalls, call: ServerCall, messageBytes: number, outcome: DeferredOutcome) {
    this.startedAtMs = call.startedMs - call.waitedMs;
    this.deadlineMs = call.deadlineMs;
    this.arrivedMs = call.startedMs;
    this.fingerprint = calls.peerCalls.fingerprint;
    this.flowKey = `${call.trafficClass} ${call.fairnessKey ?? formatAddress(calls.connection.remote)}`;
    this.messageBytes = messageBytes;
    this.calls = calls;
    this.call = call;
    this.outcome = outcome;
  }

  isAwaited(): boolean {
    return !this.call.done && !this.calls.closed;
  }

  start(onEnd: () => void): void {
    const { calls, call, outcome } = this;
    call.onFinish = onEnd;
    try {
      calls.requireReady(call.served);
      calls.requireFreeSlot(call.served, call.trafficClass);
    } catch (error) {
      outcome.reject(RpcError.from(error));
      return;
    }
    call.startedMs = calls.server.clock.nowMs();
    outcome.start();
  }

  reject(error: RpcError): void {
    if (this.isAwaited()) this.calls.server.counters.callsShed++;
    this.outcome.reject(error);
  }
}

/** Exactly one of them is called. The call may have been stopped before `reject`. */
export interface DeferredOutcome {
  start(): void;
  reject(error: RpcError): void;
}

/** Returns the backlog in which a call has to wait, or `undefined` if its handler may start immediately. */
export function backlogFor({ server }: ConnectionCalls, call: ServerCall): MethodBacklog | undefined {
  const { served, waitedMs, startedMs, deadlineMs } = call;
  if (served.backlog === undefined) return undefined;
  // Waiting would hold a slot of the method that was not reserved, or give up the slot of the node that was.
  if (served.capacity === undefined ? call.isGranted : !call.isGranted) return undefined;
  // More requests are probably buffered behind one that has waited, and perhaps its cancellation.
  const hasWaited = waitedMs > WAIT_MS_MAX || waitedMs > WAIT_SHARE_MAX * (deadlineMs - startedMs);
  return server.backlog.isActive || hasWaited || !served.backlog.tryBypass(startedMs) ? served.backlog : undefined;
}

const WAIT_MS_MAX = 50;
/** A share of the time that the call has left. */
const WAIT_SHARE_MAX = 0.1;

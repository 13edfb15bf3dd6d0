import { RpcError, type Settle } from '../../base/index.js';
import type { TrafficClass } from '../../transport/index.js';
import type { CallOptions } from '../caller.js';
import { readPayload } from '../messages/payload.js';
import type { Headers } from '../service.js';
import { FLAG } from '../wire/frame.js';
import { readHeaders } from '../wire/headers.js';
import type { Expiring } from './call-table.js';
import type { ClientLane } from './lane.js';

/** A call in the call table of a connection. */
export interface PendingCall extends Expiring {
  /** Ends the call with an error. Called once, after the call was removed from the table. */
  fail(error: RpcError): void;
  /**
   * Withdraws the request if none of its bytes has been sent. Otherwise bytes that wait for the connection's window
   * would still be sent later, and the peer would execute the request.
   *
   * @returns whether the peer may still execute the request
   */
  withdraw(): boolean;
}

/** A unary call whose request is sent on a lane. */
export class ClientCall implements PendingCall {
  readonly method: string;
  readonly settle: Settle;
  readonly deadlineMs: number;
  readonly startedMs: number;
  onHeaders: ((headers: Headers) => void) | undefined = undefined;
  private signal: AbortSignal | undefined = undefined;
  private onAbort: (() => void) | undefined = undefined;
  private lane: ClientLane | undefined = undefined;
  private laneOffset = 0;
  private laneEnd = 0;

  constructor(method: string, settle: Settle, deadlineMs: number, startedMs: number) {
    this.method = method;
    this.settle = settle;
    this.deadlineMs = deadlineMs;
    this.startedMs = startedMs;
  }

  get trafficClass(): TrafficClass {
    return this.lane?.trafficClass ?? 'data';
  }

  /** Records where the request is among the bytes of its lane. Called just before it is queued. */
  sentOn(lane: ClientLane, sizeBytes: number): void {
    this.lane = lane;
    this.laneOffset = lane.position();
    this.laneEnd = this.laneOffset + sizeBytes;
  }

  watch(signal: AbortSignal, onAbort: () => void): void {
    this.signal = signal;
    this.onAbort = onAbort;
    signal.addEventListener('abort', onAbort, { once: true });
  }

  withdraw(): boolean {
    return this.lane?.withdraw(this.laneOffset) !== true;
  }

  /** The lane in which a part of the request still waits to be sent; `undefined` when all of it was sent. */
  waitsOn(): ClientLane | undefined {
    return this.lane !== undefined && this.lane.handedOver() < this.laneEnd ? this.lane : undefined;
  }

  /** Settles the call with the body of its REPLY frame, after the load. A reply that cannot be read fails the call. */
  onReply(flags: number, bytes: Buffer, start: number, end: number, messageBytesMax: number): void {
    let value: unknown;
    try {
      let payloadStart = start;
      if ((flags & FLAG.HEADERS) !== 0) {
        readHeaders(bytes, start, end, replyHead);
        payloadStart = replyHead.payloadStart;
        if (replyHead.headers !== undefined) this.onHeaders?.(replyHead.headers);
      }
      value = readPayload(flags, bytes, payloadStart, end, messageBytesMax);
    } catch (error) {
      const cause = RpcError.from(error);
      const { code, message, reason } = cause;
      // The handler has run. Only its answer cannot be read.
      this.fail(new RpcError(code, message, { reason, maybeExecuted: true, retryable: false, cause }));
      return;
    }
    this.unwatch();
    this.settle.resolve(value);
  }

  fail(error: RpcError): void {
    this.unwatch();
    this.settle.reject(error);
  }

  private unwatch(): void {
    if (this.onAbort !== undefined) this.signal?.removeEventListener('abort', this.onAbort);
  }
}

/** Receives the result of `readHeaders`. All calls share it, because it is read at once. */
const replyHead: { headers: Headers | undefined; payloadStart: number } = { headers: undefined, payloadStart: 0 };

/** The signal that ends a call. It combines the caller's signal and that of the context in which the call is made. */
export function watchSignals(options: CallOptions | undefined): AbortSignal | undefined {
  const own = options?.signal;
  const outer = options?.context?.signal;
  if (own === undefined || outer === undefined) return own ?? outer;
  return AbortSignal.any([own, outer]);
}

/** The error of an aborted call. An abort reason that is an `RpcError`, such as a context's deadline, is kept. */
export function abortError(signal: AbortSignal, maybeExecuted: boolean): RpcError {
  const { reason } = signal;
  if (reason instanceof RpcError) {
    return new RpcError(reason.code, reason.message, { reason: reason.reason, maybeExecuted, cause: reason });
  }
  return RpcError.of('CANCELLED_BY_CALLER', 'the caller cancelled the call', { maybeExecuted, cause: reason });
}

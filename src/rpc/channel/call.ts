import {
  type AbortSource,
  eitherSignal,
  LIMITS,
  offAbort,
  onAbort,
  RpcError,
  type Settle,
  type Timer,
} from '../../base/index.js';
import type { TrafficClass } from '../../transport/index.js';
import type { CallOptions, MethodRef } from '../caller.js';
import { readPayload } from '../messages/payload.js';
import type { Headers } from '../service.js';
import { FLAG, readHeaders } from '../wire/frame.js';
import type { ClientLane } from './lane.js';

/** A unary call that has not been sent yet. */
export interface UnaryRequest {
  readonly method: MethodRef;
  readonly input: unknown;
  readonly options: CallOptions | undefined;
  readonly deadlineMs: number;
  readonly settle: Settle;
}

/** A call in the call table of a connection. */
export interface InFlightCall extends HasDeadline {
  /** Ends the call with an error. Called once, after the call was removed from the table. */
  fail(error: RpcError): void;
  /**
   * Withdraws the request if none of its bytes has been sent. Otherwise bytes that are blocked by flow control would
   * still be sent later, and the peer would execute the request.
   *
   * @returns whether the peer may still execute the request
   */
  withdraw(): boolean;
}

/** A unary call whose request is sent on a lane. */
export class ClientCall implements InFlightCall {
  readonly method: string;
  readonly settle: Settle;
  readonly deadlineMs: number;
  readonly startedMs: number;
  onHeaders: ((headers: Headers) => void) | undefined = undefined;
  lane: ClientLane | undefined = undefined;
  /** Fires at the call's `queueTimeoutMs`. */
  unsentTimer: Timer | undefined = undefined;
  private signal: AbortSource | undefined = undefined;
  private onAbort: (() => void) | undefined = undefined;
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

  /** Records the request's position in its lane's byte stream. Called just before it is queued. */
  queuedOn(lane: ClientLane, sizeBytes: number): void {
    this.lane = lane;
    this.laneOffset = lane.position();
    this.laneEnd = this.laneOffset + sizeBytes;
  }

  watch(signal: AbortSource, listener: () => void): void {
    this.signal = signal;
    this.onAbort = listener;
    onAbort(signal, listener);
  }

  withdraw(): boolean {
    return this.lane?.withdraw(this.laneOffset) !== true;
  }

  /** The lane in which a part of the request still waits to be sent; `undefined` when all of it was sent. */
  unsentLane(): ClientLane | undefined {
    return this.lane !== undefined && this.lane.sentBytes() < this.laneEnd ? this.lane : undefined;
  }

  /**
   * Settles the call with the body of its REPLY frame, following the load field. A reply that cannot be read fails the
   * call.
   */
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
      // The handler has run. Only its answer cannot be read.
      this.fail(cause.copy({ details: undefined, maybeExecuted: true, retryable: false, cause }));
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
    this.unsentTimer?.cancel();
    if (this.onAbort !== undefined) offAbort(this.signal, this.onAbort);
  }
}

/** Receives the result of `readHeaders`. All calls share it, because it is consumed immediately. */
const replyHead: { headers: Headers | undefined; payloadStart: number } = { headers: undefined, payloadStart: 0 };

/** The signal that ends a call. It combines those of the caller, of the context in which the call is made, and of a stream's owner. */
export function watchSignals(options: CallOptions | undefined): AbortSource | undefined {
  return eitherSignal(eitherSignal(options?.signal, options?.context?.signal), options?.ownerSignal);
}

export interface HasDeadline {
  /** A clock time; `Infinity` when there is no deadline. */
  readonly deadlineMs: number;
}

/** The number of in-flight calls in all tables that share it. */
export interface CallCount {
  count: number;
}

/**
 * The in-flight calls on one connection, by call id.
 *
 * An id is `generation << 16 | slot`, where the slot is an index that is reused. The peer answers every request exactly
 * once. So when a call is abandoned, because it was cancelled or timed out, its slot stays reserved until the answer
 * arrives. Otherwise the answer could reach a later call with the same id.
 *
 * Deadlines are not sorted. `earliestMs` is a lower bound, which only `expire` raises. Most calls end long before their
 * deadline, so occasionally scanning the remaining few costs less than sorting all of them.
 */
export class CallTable<C extends HasDeadline> {
  /** A lower bound on the deadlines of all calls. `Infinity` when no call has one. */
  earliestMs = Number.POSITIVE_INFINITY;
  private readonly slots: (C | undefined)[] = [];
  private readonly generations: number[] = [];
  private readonly free: number[] = [];
  /** 1 for the slot of an abandoned call whose answer has not arrived. */
  private readonly abandoned: number[] = [];
  private count = 0;
  readonly shared: CallCount;

  constructor(shared: CallCount = { count: 0 }) {
    this.shared = shared;
  }

  /** The number of in-flight calls. */
  get size(): number {
    return this.count;
  }

  /** Adds a call. Returns its id, or -1 when all ids are in use. */
  add(call: C): number {
    let slot = this.free.pop();
    if (slot === undefined) {
      slot = this.slots.length;
      if (slot >= LIMITS.outstandingCallsMax) return -1;
      this.slots.push(undefined);
      this.generations.push(0);
      this.abandoned.push(0);
    }
    // Generations start at 1, because id 0 marks frames without a call.
    const generation = ((this.generations[slot] as number) % 0xffff) + 1;
    this.generations[slot] = generation;
    this.slots[slot] = call;
    this.count++;
    this.shared.count++;
    if (call.deadlineMs < this.earliestMs) this.earliestMs = call.deadlineMs;
    return ((generation << 16) | slot) >>> 0;
  }

  get(id: number): C | undefined {
    const slot = id & 0xffff;
    return this.generations[slot] === id >>> 16 ? this.slots[slot] : undefined;
  }

  /** Removes and returns a call; `undefined` when it has already ended. */
  remove(id: number): C | undefined {
    const slot = id & 0xffff;
    if (this.generations[slot] !== id >>> 16) return undefined;
    const call = this.slots[slot];
    if (call === undefined) {
      if (this.abandoned[slot] === 1) {
        this.abandoned[slot] = 0;
        this.free.push(slot);
      }
      return undefined;
    }
    this.slots[slot] = undefined;
    this.free.push(slot);
    this.count--;
    this.shared.count--;
    return call;
  }

  /** Removes and returns a call whose answer has not arrived. Its id stays reserved until then. */
  abandon(id: number): C | undefined {
    const slot = id & 0xffff;
    const call = this.get(id);
    if (call === undefined) return undefined;
    this.slots[slot] = undefined;
    this.abandoned[slot] = 1;
    this.count--;
    this.shared.count--;
    return call;
  }

  /**
   * Abandons every call whose deadline has passed, and passes it to `visit`, which may add calls. Updates `earliestMs`.
   */
  expire(nowMs: number, visit: (call: C, id: number) => void): void {
    let earliest = Number.POSITIVE_INFINITY;
    this.earliestMs = earliest;
    for (let slot = 0, slots = this.slots.length; slot < slots; slot++) {
      const call = this.slots[slot];
      if (call === undefined) continue;
      if (call.deadlineMs > nowMs) {
        if (call.deadlineMs < earliest) earliest = call.deadlineMs;
        continue;
      }
      const id = (((this.generations[slot] as number) << 16) | slot) >>> 0;
      this.abandon(id);
      visit(call, id);
    }
    if (earliest < this.earliestMs) this.earliestMs = earliest;
  }

  /** Removes every call and passes it to `visit`, which may add calls. */
  clear(visit: (call: C, id: number) => void): void {
    for (let slot = 0, slots = this.slots.length; slot < slots; slot++) {
      const call = this.slots[slot];
      if (call === undefined) continue;
      const id = (((this.generations[slot] as number) << 16) | slot) >>> 0;
      this.remove(id);
      visit(call, id);
    }
  }
}

import { type Clock, RpcError, type Timer } from '../../base/index.js';
import type { CallOptions, MethodRef } from '../caller.js';
import { abortError, watchSignals } from './call.js';
import type { ClientConnection } from './connection.js';
import type { ConnectionManager } from './connection-manager.js';
import type { ChannelOptions } from './options.js';

/** Decides whether a call can be sent now, has to wait for a connection, or fails at once. */
export class CallAdmission {
  private readonly options: ChannelOptions;
  private readonly connections: ConnectionManager;
  private readonly waiting: WaitingCalls;
  /** Names the peer in error messages. */
  private readonly target: string;

  constructor(options: ChannelOptions, connections: ConnectionManager, waiting: WaitingCalls, target: string) {
    this.options = options;
    this.connections = connections;
    this.waiting = waiting;
    this.target = target;
  }

  /** Called when no connection can carry a call. The call waits for one, or fails at once. */
  waitOrFail(
    method: MethodRef,
    options: CallOptions | undefined,
    deadlineMs: number,
    go: () => void,
    fail: (error: RpcError) => void,
  ): void {
    this.connections.start();
    const patient = options?.waitForReady ?? false;
    if (this.connections.state === 'closed') fail(this.closedError());
    else if (this.connections.state === 'unavailable' && !patient) fail(this.notConnected());
    else this.wait(method, options, patient, deadlineMs, go, fail);
  }

  private wait(
    method: MethodRef,
    options: CallOptions | undefined,
    patient: boolean,
    deadlineMs: number,
    go: () => void,
    fail: (error: RpcError) => void,
  ): void {
    this.waiting.add({
      idempotent: isIdempotent(method, options),
      patient,
      deadlineMs,
      signal: watchSignals(options),
      go,
      fail,
      deadlineError: () => this.notConnected('DEADLINE'),
    });
  }

  /** The deadline of a call: the earlier of its own (by default that of its traffic class) and that of its context. */
  deadlineOf(options: CallOptions | undefined): number {
    return this.deadlineWithin(options, this.options.classTimeoutsMs[options?.priority ?? 'data']);
  }

  /** The same as {@link deadlineOf}, with another default timeout. */
  deadlineWithin(options: CallOptions | undefined, defaultMs: number): number {
    const timeoutMs = options?.timeoutMs ?? defaultMs;
    const ownMs = timeoutMs === 0 ? Number.POSITIVE_INFINITY : this.options.clock.nowMs() + timeoutMs;
    return Math.min(ownMs, options?.context?.deadline ?? Number.POSITIVE_INFINITY);
  }

  /** The error of a call that is aborted or late before it is sent; `undefined` for other calls. */
  refusal(options: CallOptions, deadlineMs: number): RpcError | undefined {
    const signal = options.signal?.aborted === true ? options.signal : options.context?.signal;
    if (signal?.aborted === true) return abortError(signal, false);
    if (deadlineMs <= this.options.clock.nowMs()) {
      return RpcError.of('DEADLINE', 'the time for the call had run out before it was sent', { maybeExecuted: false });
    }
    return undefined;
  }

  /** The reason is `UNAUTHENTICATED` when the peer refuses this node's certificate, because waiting does not help then. */
  notConnected(when: 'NOT_CONNECTED' | 'DEADLINE' = 'NOT_CONNECTED'): RpcError {
    const last = this.connections.lastFailure;
    const reason = last?.reason === 'UNAUTHENTICATED' ? last.reason : when;
    const why =
      last === undefined
        ? 'nothing has answered there yet; check the address, and that UDP gets through'
        : last.message;
    return RpcError.of(reason, `no connection to ${this.target}: ${why}`, { maybeExecuted: false });
  }

  closedError(maybeExecuted = false): RpcError {
    return RpcError.of('CLOSED', `the channel to ${this.target} is closed`, { maybeExecuted });
  }
}

/** Whether a call may be sent on a connection in its present state. */
export function usable(connection: ClientConnection, method: MethodRef, options: CallOptions | undefined): boolean {
  return connection.state === 'open' || (connection.state === 'early' && isIdempotent(method, options));
}

/** Whether a call may be repeated. An option of the call takes precedence over its method. */
export function isIdempotent(method: MethodRef, options: CallOptions | undefined): boolean {
  return options?.idempotent ?? method.definition.idempotent ?? false;
}

/** A call that waits until it can use a connection. */
export interface WaitingCall {
  /** It may be sent as 0-RTT data. */
  readonly idempotent: boolean;
  /** It also waits after a failed attempt to connect (`waitForReady`), until its deadline. */
  readonly patient: boolean;
  readonly deadlineMs: number;
  readonly signal?: AbortSignal | undefined;
  go(): void;
  fail(error: RpcError): void;
  /** The error with which the call fails at its deadline. */
  deadlineError(): RpcError;
}

/** The calls that were made without a connection. They are sent when there is one, or fail at their deadline. */
export class WaitingCalls {
  private readonly clock: Clock;
  private readonly onLeft: () => void;
  private readonly waiters = new Map<WaitingCall, () => void>();

  /** @param onLeft is called after a call was sent or has failed */
  constructor(clock: Clock, onLeft: () => void) {
    this.clock = clock;
    this.onLeft = onLeft;
  }

  get size(): number {
    return this.waiters.size;
  }

  add(call: WaitingCall): void {
    const { signal, deadlineMs } = call;
    let timer: Timer | undefined;
    const onAbort = () => this.fail(call, abortError(signal as AbortSignal, false));
    this.waiters.set(call, () => {
      timer?.cancel();
      signal?.removeEventListener('abort', onAbort);
    });
    if (deadlineMs !== Number.POSITIVE_INFINITY) {
      const delayMs = Math.max(0, deadlineMs - this.clock.nowMs());
      timer = this.clock.setTimer(delayMs, () => this.fail(call, call.deadlineError()));
    }
    signal?.addEventListener('abort', onAbort, { once: true });
  }

  /** Sends the waiting calls, or only the idempotent ones. */
  release(onlyIdempotent: boolean): void {
    for (const call of [...this.waiters.keys()]) {
      if (onlyIdempotent && !call.idempotent) continue;
      if (!this.remove(call)) continue;
      call.go();
      this.onLeft();
    }
  }

  /** Fails the waiting calls, or only those that are not patient. */
  failAll(error: RpcError, onlyImpatient = false): void {
    for (const call of [...this.waiters.keys()]) {
      if (!onlyImpatient || !call.patient) this.fail(call, error);
    }
  }

  private fail(call: WaitingCall, error: RpcError): void {
    if (!this.remove(call)) return;
    call.fail(error);
    this.onLeft();
  }

  private remove(call: WaitingCall): boolean {
    this.waiters.get(call)?.();
    return this.waiters.delete(call);
  }
}

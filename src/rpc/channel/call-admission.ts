import {
  type AbortSource,
  Attempts,
  abortError,
  RpcError,
  setOrigin,
  type Wait,
  type WaitLimit,
} from '../../base/index.js';
import { type CallOptions, isIdempotent, type MethodRef } from '../caller.js';
import { watchSignals } from './call.js';
import { type ClientConnection, targetName } from './connection.js';
import type { ConnectionManager } from './connection-manager.js';
import type { ChannelOptions } from './options.js';

/**
 * Decides whether a call can be sent now, has to wait for a connection, or fails immediately. It keeps the waiting calls until
 * there is a connection, or until their deadline.
 */
export class CallAdmission {
  private readonly options: ChannelOptions;
  private readonly connections: ConnectionManager;
  private readonly onDequeued: () => void;
  private readonly waiters = new Map<CallAwaitingConnection, Wait>();

  /** @param onDequeued is called after a waiting call was sent or has failed */
  constructor(options: ChannelOptions, connections: ConnectionManager, onDequeued: () => void) {
    this.options = options;
    this.connections = connections;
    this.onDequeued = onDequeued;
  }

  get waitingCount(): number {
    return this.waiters.size;
  }

  /** Called when no connection can carry a call. The call waits for one, or fails immediately. */
  waitOrFail(
    method: MethodRef,
    options: CallOptions | undefined,
    deadlineMs: number,
    proceed: () => void,
    fail: (error: RpcError) => void,
    owner?: object,
  ): void {
    this.connections.start();
    const waitsForReady = options?.waitForReady ?? false;
    if (this.connections.state === 'closed') fail(this.closedError());
    else if (this.connections.state === 'unavailable' && !waitsForReady) fail(this.notConnected());
    else {
      const idempotent = isIdempotent(method, options);
      this.wait({
        idempotent,
        waitsForReady,
        deadlineMs,
        timeoutReason: 'DEADLINE',
        signal: watchSignals(options),
        limit: options?.queueBudget,
        proceed,
        fail,
        owner,
      });
    }
  }

  /** Lets a call wait until {@link release}, its deadline or its signal. */
  wait(call: CallAwaitingConnection): void {
    const { signal, deadlineMs, limit } = call;
    const timeoutError = (): RpcError => this.notConnected(call.timeoutReason);
    const wait = Attempts.single(deadlineMs).wait(this.options.clock, { signal, timeoutError, limit }, (error) => {
      this.waiters.delete(call);
      call.fail(error as RpcError);
      this.onDequeued();
    });
    if (wait !== undefined) this.waiters.set(call, wait);
  }

  /** Sends the waiting calls, or only the idempotent ones. */
  release(onlyIdempotent: boolean): void {
    for (const call of [...this.waiters.keys()]) {
      if (!onlyIdempotent || call.idempotent) this.proceed(call);
    }
  }

  /** Sends one call, if it still waits. */
  proceed(call: CallAwaitingConnection): void {
    this.waiters.get(call)?.stop();
    if (!this.waiters.delete(call)) return;
    call.proceed();
    this.onDequeued();
  }

  /** Removes the waiting call of `owner` without ending it. Returns false if there is none. */
  withdraw(owner: object): boolean {
    for (const [call, wait] of this.waiters) {
      if (call.owner !== owner) continue;
      wait.stop();
      this.waiters.delete(call);
      this.onDequeued();
      return true;
    }
    return false;
  }

  /** Fails the waiting calls, or only those without `waitForReady`. */
  failAll(error: RpcError, onlyFailFast = false): void {
    for (const call of [...this.waiters.keys()]) {
      if (!onlyFailFast || !call.waitsForReady) this.fail(call, error);
    }
  }

  /** The deadline of a call: the earlier of its own (by default that of its traffic class) and that of its context. */
  deadlineOf(options: CallOptions | undefined): number {
    return this.deadlineWithin(options, this.defaultTimeoutMs(options));
  }

  defaultTimeoutMs(options: CallOptions | undefined): number {
    return this.options.classTimeoutsMs[options?.priority ?? 'data'];
  }

  /** The same as {@link deadlineOf}, with another default timeout. */
  deadlineWithin(options: CallOptions | undefined, defaultMs: number): number {
    const timeoutMs = options?.timeoutMs ?? defaultMs;
    const ownMs = timeoutMs === 0 ? Number.POSITIVE_INFINITY : this.options.clock.nowMs() + timeoutMs;
    return Math.min(ownMs, options?.context?.deadline ?? Number.POSITIVE_INFINITY);
  }

  /** Returns the error of a call that is aborted or timed out before it is sent; otherwise `undefined`. */
  rejection(options: CallOptions, deadlineMs: number): RpcError | undefined {
    const signal = watchSignals(options);
    if (signal?.aborted === true) return abortError(signal, false);
    if (deadlineMs <= this.options.clock.nowMs()) {
      return RpcError.of('DEADLINE', 'the call timed out before it was sent', { maybeExecuted: false });
    }
    const { queueBudget } = options;
    const isOverdue = queueBudget !== undefined && queueBudget.endMs < this.options.clock.nowMs();
    return isOverdue ? queueBudget.error('it was waiting in the client') : undefined;
  }

  /**
   * The reason is `UNAUTHENTICATED` when the peer rejects this node's certificate, because waiting does not help then.
   */
  private notConnected(when: CallAwaitingConnection['timeoutReason'] = 'NOT_CONNECTED'): RpcError {
    const last = this.connections.lastFailure;
    const reason = last?.reason === 'UNAUTHENTICATED' ? last.reason : when;
    const why =
      this.connections.delayedBy ??
      last?.message ??
      'no response yet; the peer may be slow or paused, the address wrong, or a firewall may block it';
    const message = `no connection to ${targetName(this.options.target)}: ${why}`;
    return setOrigin(RpcError.of(reason, message, { maybeExecuted: false }), 'cluster');
  }

  closedError(maybeExecuted = false): RpcError {
    return RpcError.of('CLOSED', `the channel to ${targetName(this.options.target)} is closed`, { maybeExecuted });
  }

  /** Fails one call, if it still waits. */
  fail(call: CallAwaitingConnection, error: RpcError): void {
    this.waiters.get(call)?.fail(error);
  }
}

/** A call that waits until it can use a connection. */
export interface CallAwaitingConnection {
  /** It may be sent as 0-RTT data. */
  readonly idempotent: boolean;
  /** It also waits after a failed attempt to connect (`waitForReady`), until its deadline. */
  readonly waitsForReady: boolean;
  readonly deadlineMs: number;
  /** The reason of the error at the deadline. */
  readonly timeoutReason: 'NOT_CONNECTED' | 'DEADLINE';
  readonly signal?: AbortSource | undefined;
  readonly limit?: WaitLimit | undefined;
  /** Identifies the call for `withdraw`. */
  readonly owner?: object | undefined;
  proceed(): void;
  fail(error: RpcError): void;
}

/** Whether a call may be sent on a connection in its current state. */
export function canCarry(connection: ClientConnection, method: MethodRef, options: CallOptions | undefined): boolean {
  if (connection.holdsUntilHello(options)) return false;
  return connection.state === 'open' || (connection.state === 'early' && isIdempotent(method, options));
}

import { type Clock, LIMITS, RpcError, type Settle } from '../../base/index.js';
import type { CallOptions, Messages, MethodRef } from '../caller.js';
import type { ClassLatency } from '../latency.js';
import type { MessageQueue } from '../messages/queue.js';
import { watchSignals } from './call.js';
import { type CallAdmission, canCarry } from './call-admission.js';
import type { ClientConnection } from './connection.js';
import type { ConnectionManager } from './connection-manager.js';
import { ClientStreamCall } from './stream-call.js';

/**
 * Starts the calls that have their own stream. These are all streaming calls, and unary calls whose message is too
 * large for a lane or whose priority is `bulk`. They use the bulk connection, if there is one, unless they have another
 * priority.
 */
export class StreamCalls {
  private readonly clock: Clock;
  private readonly connections: ConnectionManager;
  private readonly admission: CallAdmission;
  private readonly latency: ClassLatency;

  constructor(clock: Clock, connections: ConnectionManager, admission: CallAdmission, latency: ClassLatency) {
    this.clock = clock;
    this.connections = connections;
    this.admission = admission;
    this.latency = latency;
  }

  /** Starts a unary call. `main` is the connection for calls on lanes. */
  unary(
    main: ClientConnection,
    method: MethodRef,
    input: unknown,
    options: CallOptions | undefined,
    deadlineMs: number,
    settle: Settle,
  ): void {
    const { connections, admission, latency } = this;
    const carrier = connections.bulkConnection(main);
    const fail = (error: unknown) => settle.reject(RpcError.from(error));
    if (carrier === undefined || carrier.state === 'connecting' || carrier.state === 'early') {
      const proceed = () => this.unary(connections.current ?? main, method, input, options, deadlineMs, settle);
      const signal = watchSignals(options);
      admission.wait({
        idempotent: false,
        waitsForReady: true,
        deadlineMs,
        timeoutReason: 'NOT_CONNECTED',
        signal,
        proceed,
        fail,
      });
      return;
    }
    try {
      this.sendUnary(
        new ClientStreamCall(carrier, method, options, deadlineMs, 'bulk'),
        method,
        input,
        settle,
        (tookMs) => latency[options?.priority ?? 'bulk'].record(tookMs),
      );
    } catch (error) {
      fail(error);
    }
  }

  /**
   * Starts a small unary call on the open bulk connection, because its reply may be large. It remains a call of the
   * class data, with that class's deadline, slots and metrics. Returns false if it has not started; it belongs on a
   * lane then.
   */
  tryOnBulkConnection(
    main: ClientConnection,
    method: MethodRef,
    input: unknown,
    options: CallOptions | undefined,
    deadlineMs: number,
    settle: Settle,
  ): boolean {
    const { connections } = this;
    try {
      const call = new ClientStreamCall(connections.bulkConnection(main) ?? main, method, options, deadlineMs, 'data');
      this.sendUnary(call, method, input, settle, (tookMs) => {
        if (call.load !== undefined) connections.onAnswer(call.load, tookMs, 'data');
      });
      return true;
    } catch {
      connections.stopDiverting(method.name);
      return false;
    }
  }

  private sendUnary(
    call: ClientStreamCall,
    method: MethodRef,
    input: unknown,
    settle: Settle,
    onAnswer: (tookMs: number) => void,
  ): void {
    const startedMs = this.clock.nowMs();
    call.sendOnly(input);
    const record = () => {
      if (!call.answered) return;
      onAnswer(this.clock.nowMs() - startedMs);
      if (call.repliedBytes > LIMITS.laneFrameBytesMax) this.connections.onLargeReply(method.name);
    };
    call
      .onlyReply()
      .finally(record)
      .then(
        (value) => settle.resolve(value),
        (error) => settle.reject(RpcError.from(error)),
      );
  }

  serverStream(method: MethodRef, input: unknown, options: CallOptions): AsyncIterable<unknown> {
    return this.replies(method, options, true, (call) => call.sendOnly(input));
  }

  bidiStream(method: MethodRef, inputs: Messages, options: CallOptions): AsyncIterable<unknown> {
    return this.replies(method, options, false, (call) => void call.sendAll(inputs));
  }

  async clientStream(method: MethodRef, inputs: Messages, options: CallOptions): Promise<unknown> {
    const call = await this.open(method, options, this.admission.deadlineOf(options), false);
    void call.sendAll(inputs);
    return await call.onlyReply();
  }

  private replies(
    method: MethodRef,
    options: CallOptions,
    mayBeEarly: boolean,
    send: (call: ClientStreamCall) => void,
  ): AsyncIterable<unknown> {
    let deadlineMs: number | undefined;
    return new DeferredReplies(async (waitForHandshake) => {
      deadlineMs ??= this.admission.deadlineWithin(options, 0);
      const call = await this.open(method, options, deadlineMs, mayBeEarly && !waitForHandshake);
      send(call);
      return call.replies;
    });
  }

  /**
   * Opens the stream as soon as a connection can carry it. Calls that send a stream of messages set `mayBeEarly` to
   * false and so wait for the handshake: messages that were read from the caller's iterable could not be sent again if
   * the server rejected them as 0-RTT data.
   */
  private open(
    method: MethodRef,
    options: CallOptions,
    deadlineMs: number,
    mayBeEarly: boolean,
  ): Promise<ClientStreamCall> {
    const { connections, admission } = this;
    const gated = mayBeEarly ? options : { ...options, idempotent: false };
    return new Promise((resolve, reject) => {
      const open = () => {
        const rejection = admission.rejection(options, deadlineMs);
        if (rejection !== undefined) return reject(rejection);
        const { current } = connections;
        if (current === undefined || !canCarry(current, method, gated)) {
          return admission.waitOrFail(method, gated, deadlineMs, open, reject);
        }
        const carrier = isTransfer(options, current) ? connections.bulkConnection(current) : current;
        if (carrier === undefined || !canCarry(carrier, method, gated)) {
          return admission.waitOrFail(method, { ...gated, waitForReady: true }, deadlineMs, open, reject);
        }
        try {
          resolve(new ClientStreamCall(carrier, method, options, deadlineMs, 'data'));
        } catch (error) {
          reject(RpcError.from(error));
        }
      };
      open();
    });
  }
}

/**
 * Whether a streaming call uses the bulk connection. Any stream may carry a lot of data, and cannot change its
 * connection later. One that can be sent as 0-RTT data does not wait for another connection.
 */
function isTransfer({ priority }: CallOptions, current: ClientConnection): boolean {
  return priority === 'bulk' || (priority === undefined && current.state !== 'early');
}

/**
 * The replies of a call that is only made when the first reply is requested. An async generator would do the same, but
 * needs three more promises per message. A call that the server rejects as 0-RTT data is retried once.
 */
class DeferredReplies implements AsyncIterableIterator<unknown> {
  private readonly start: (waitForHandshake: boolean) => Promise<MessageQueue>;
  private queue: MessageQueue | undefined;
  private starting: Promise<MessageQueue> | undefined;
  private isReturned = false;

  /** @param start makes the call, after the handshake if `waitForHandshake` is set */
  constructor(start: (waitForHandshake: boolean) => Promise<MessageQueue>) {
    this.start = start;
  }

  next(): Promise<IteratorResult<unknown>> {
    return this.queue === undefined ? this.firstNext() : this.queue.next();
  }

  async return(): Promise<IteratorResult<unknown>> {
    this.isReturned = true;
    const queue = this.queue ?? (await this.starting?.catch(() => undefined));
    await queue?.return();
    return { value: undefined, done: true };
  }

  [Symbol.asyncIterator](): this {
    return this;
  }

  private async firstNext(): Promise<IteratorResult<unknown>> {
    if (this.isReturned) return { value: undefined, done: true };
    this.starting ??= this.start(false);
    this.queue = await this.starting;
    try {
      return await this.queue.next();
    } catch (error) {
      if (this.isReturned || !isEarlyDataRejected(error)) throw error;
    }
    this.queue = undefined;
    this.starting = this.start(true);
    this.queue = await this.starting;
    return this.queue.next();
  }
}

/** Whether the server rejected the call because it came as 0-RTT data. It was not executed, so it may be sent again. */
function isEarlyDataRejected(error: unknown): boolean {
  return error instanceof RpcError && error.reason === 'EARLY_DATA_REFUSED' && !error.maybeExecuted;
}

import { type Clock, LIMITS, operationErrorFrom, RpcError, type Settle } from '../../base/index.js';
import type { CallOptions, Messages, MethodRef } from '../caller.js';
import { fairnessKeyOf } from '../fairness-key.js';
import type { ClassLatency } from '../latency.js';
import type { MessageQueue } from '../messages/queue.js';
import { isExemptFromShedding, type TimedCall } from '../overload/load-shedder.js';
import { INTERNAL_PREFIX } from '../service.js';
import { watchSignals } from './call.js';
import { type CallAdmission, type CallAwaitingConnection, canCarry } from './call-admission.js';
import type { ClientConnection } from './connection.js';
import type { ConnectionManager } from './connection-manager.js';
import { ClientStreamCall } from './stream-call.js';
import { UploadQueue, type WaitingUpload } from './upload-queue.js';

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
  private readonly uploads: UploadQueue;

  constructor(clock: Clock, connections: ConnectionManager, admission: CallAdmission, latency: ClassLatency) {
    this.clock = clock;
    this.connections = connections;
    this.admission = admission;
    this.latency = latency;
    this.uploads = new UploadQueue(clock);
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
    const isExempt = isExemptFromShedding(method.definition, main.options);
    const call = { startedAtMs: this.clock.nowMs(), deadlineMs, isExempt, method, input, options, settle };
    if (this.uploads.mustWait(call)) this.enqueue(main, call);
    else this.startUnary(main, call, false);
  }

  /** The call also waits in `admission`, which ends it when it is cancelled or the channel closes. */
  private enqueue(main: ClientConnection, call: LargeCall): void {
    const { connections, admission, uploads } = this;
    const { startedAtMs, deadlineMs, method, options } = call;
    const waiter: CallAwaitingConnection = {
      idempotent: false,
      waitsForReady: false,
      deadlineMs,
      timeoutReason: 'DEADLINE',
      signal: watchSignals(options),
      proceed: () => {
        uploads.remove(upload);
        this.startUnary(connections.current ?? main, call, true);
      },
      fail: (error) => {
        uploads.remove(upload);
        call.settle.reject(error);
      },
    };
    const upload: WaitingUpload = {
      startedAtMs,
      deadlineMs,
      method: method.name,
      fairnessKey: fairnessKeyOf(method.name, options),
      start: () => admission.proceed(waiter),
      reject: (error) => admission.fail(waiter, error),
    };
    admission.wait(waiter);
    if (waiter.signal?.aborted !== true) uploads.add(upload);
  }

  private startUnary(main: ClientConnection, call: LargeCall, wasQueued: boolean): void {
    const { connections, admission, latency, uploads } = this;
    const { method, input, options, deadlineMs, settle } = call;
    // A queued call may start long after it was admitted.
    const carrier = main.mayHaveExpired ? connections.forNewCall() : connections.bulkConnection(main);
    const fail = (error: unknown) => settle.reject(operationErrorFrom(error));
    if (carrier === undefined || carrier.state === 'connecting' || carrier.state === 'early') {
      const proceed = () => this.startUnary(connections.current ?? main, call, wasQueued);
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
      const upload = new ClientStreamCall(carrier, method, options, deadlineMs, 'bulk');
      const sentMs = this.clock.nowMs();
      if (wasQueued) uploads.onSending(upload);
      this.sendUnary(upload, method, input, settle, (tookMs) => {
        if (upload.answered) latency[options?.priority ?? 'bulk'].record(tookMs);
        // A silent peer is an outage. Internal calls have their own flow control.
        const isResponsive = carrier.heardMs > sentMs + tookMs / 2;
        if (isResponsive && !method.name.startsWith(INTERNAL_PREFIX)) uploads.onEnd(call, sentMs, upload);
      });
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
    onEnd: (tookMs: number) => void,
  ): void {
    const startedMs = this.clock.nowMs();
    call.sendOnly(input);
    const record = () => {
      onEnd(this.clock.nowMs() - startedMs);
      if (call.answered && call.repliedBytes > LIMITS.laneFrameBytesMax) this.connections.onLargeReply(method.name);
    };
    call
      .onlyReply()
      .finally(record)
      .then(
        (value) => settle.resolve(value),
        (error) => settle.reject(operationErrorFrom(error)),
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
        const current = connections.forNewCall();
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
          reject(operationErrorFrom(error));
        }
      };
      open();
    });
  }
}

interface LargeCall extends TimedCall {
  readonly method: MethodRef;
  readonly input: unknown;
  readonly options: CallOptions | undefined;
  readonly settle: Settle;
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

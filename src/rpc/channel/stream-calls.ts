import { asOperationError, type Clock, LIMITS, RpcError, type Settle } from '../../base/index.js';
import type { CallOptions, MethodRef } from '../caller.js';
import { fairnessKeyOf } from '../fairness-key.js';
import type { ClassLatency } from '../latency.js';
import { capturedBytes } from '../messages/encoding.js';
import type { MessageQueue } from '../messages/queue.js';
import { Upload } from '../messages/upload.js';
import { isExemptFromShedding } from '../overload/load-shedder.js';
import { INTERNAL_PREFIX } from '../service.js';
import type { Messages } from '../stream-input.js';
import { type UnaryRequest, watchSignals } from './call.js';
import { type CallAdmission, canCarry } from './call-admission.js';
import { withQueueBudget } from './call-options.js';
import type { ClientConnection } from './connection.js';
import type { ConnectionManager } from './connection-manager.js';
import { withStallLimit } from './stall-timer.js';
import { ClientStreamCall } from './stream-call.js';
import type { UploadOutcome, UploadTicket } from './uploads/ticket.js';
import { UploadAdmission } from './uploads/upload-admission.js';
import { UploadQueue } from './uploads/upload-queue.js';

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
  readonly uploads: UploadQueue;
  private readonly uploadAdmission: UploadAdmission;

  constructor(clock: Clock, connections: ConnectionManager, admission: CallAdmission, latency: ClassLatency) {
    this.clock = clock;
    this.connections = connections;
    this.admission = admission;
    this.latency = latency;
    this.uploads = new UploadQueue(clock);
    this.uploadAdmission = new UploadAdmission(clock, admission, this.uploads);
  }

  /** Starts a unary call. `main` is the connection for calls on lanes. */
  unary(main: ClientConnection, { method, input, options, deadlineMs, settle }: UnaryRequest): void {
    const upload = this.ticketOf(method, options, deadlineMs, capturedBytes(input));
    const fail = (error: unknown): void => {
      this.uploads.onEnd(upload, 'failed');
      settle.reject(RpcError.from(error));
    };
    const call = { method, input, options, settle, upload, fail };
    const start = (): void => this.startUnary(this.connections.current ?? main, call);
    this.uploadAdmission.admit(upload, options, { start, reject: fail });
  }

  private ticketOf(
    method: MethodRef,
    options: CallOptions | undefined,
    deadlineMs: number,
    knownBytes: number,
  ): UploadTicket {
    const { name, definition } = method;
    const node = this.connections.current?.options;
    // Internal calls have their own flow control. Without a connection, a timeout says nothing about the link.
    const isExempt = name.startsWith(INTERNAL_PREFIX) || node === undefined || isExemptFromShedding(definition, node);
    const fairnessKey = fairnessKeyOf(name, options);
    return {
      method: name,
      fairnessKey,
      startedAtMs: this.clock.nowMs(),
      deadlineMs,
      isExempt,
      isBidirectional: definition.kind === 'bidiStream',
      knownBytes,
      queueBudget: options?.queueBudget,
    };
  }

  private startUnary(main: ClientConnection, call: LargeCall): void {
    const { connections, admission, latency } = this;
    const { method, input, options, settle, upload, fail } = call;
    const { deadlineMs } = upload;
    // A queued call may start long after it was admitted.
    const carrier = main.takesNoCalls ? connections.forNewCall() : connections.bulkConnection(main);
    if (
      carrier === undefined ||
      carrier.state === 'connecting' ||
      carrier.state === 'early' ||
      carrier.holdsUntilHello(options)
    ) {
      const proceed = () => this.startUnary(connections.current ?? main, call);
      const signal = watchSignals(options);
      admission.wait({
        idempotent: false,
        waitsForReady: true,
        deadlineMs,
        timeoutReason: 'DEADLINE',
        signal,
        limit: options?.queueBudget,
        proceed,
        fail,
      });
      return;
    }
    try {
      const opened = new ClientStreamCall(carrier, method, options, deadlineMs, 'bulk');
      this.uploads.onOpened(upload, opened);
      opened.onEnd = (outcome) => this.uploads.onEnd(upload, outcome);
      this.sendUnary(opened, method, input, settle, (tookMs) => {
        if (opened.answered) latency[options?.priority ?? 'bulk'].record(tookMs);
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
  tryOnBulkConnection(main: ClientConnection, { method, input, options, deadlineMs, settle }: UnaryRequest): boolean {
    const { connections } = this;
    try {
      const call = new ClientStreamCall(connections.bulkConnection(main) ?? main, method, options, deadlineMs, 'data');
      this.sendUnary(call, method, input, settle, (tookMs) => {
        if (call.load !== undefined) connections.onAnswer(tookMs, 'data');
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
        (error) => settle.reject(RpcError.from(error)),
      );
  }

  serverStream(method: MethodRef, input: unknown, options: CallOptions): AsyncIterable<unknown> {
    return this.replies(method, input, options);
  }

  bidiStream(method: MethodRef, inputs: Messages, options: CallOptions): AsyncIterable<unknown> {
    return this.replies(method, inputs, options);
  }

  async clientStream(method: MethodRef, inputs: Messages, options: CallOptions): Promise<unknown> {
    const limited = withStallLimit(options, this.admission.defaultTimeoutMs(options));
    const call = await this.send(method, inputs, limited, this.admission.deadlineOf(options), false);
    return await call.onlyReply();
  }

  private replies(method: MethodRef, input: unknown, options: CallOptions): AsyncIterable<unknown> {
    const mayBeEarly = method.definition.kind === 'serverStream';
    let deadlineMs: number | undefined;
    return new DeferredReplies(async (waitForHandshake) => {
      deadlineMs ??= this.admission.deadlineWithin(options, 0);
      const call = await this.send(method, input, options, deadlineMs, mayBeEarly && !waitForHandshake);
      return call.replies;
    });
  }

  /** Opens the stream of a streaming call once it is admitted, and begins to send its input. */
  private async send(
    method: MethodRef,
    input: unknown,
    given: CallOptions,
    deadlineMs: number,
    mayBeEarly: boolean,
  ): Promise<ClientStreamCall> {
    const options = withQueueBudget(method, given, this.clock);
    const hasOneMessage = method.definition.kind === 'serverStream';
    const ticket = this.ticketOf(
      method,
      options,
      onceOpen(options, deadlineMs),
      hasOneMessage ? capturedBytes(input) : 0,
    );
    const upload = hasOneMessage || method.name.startsWith(INTERNAL_PREFIX) ? undefined : Upload.of(input);
    const onEnd = (outcome: UploadOutcome): void => {
      this.uploads.onEnd(ticket, outcome);
      upload?.release();
    };
    const call = await new Promise<ClientStreamCall>((resolve, reject) => {
      const fail = (error: RpcError): void => {
        onEnd('failed');
        reject(asOperationError(error));
      };
      const onOpened = (opened: ClientStreamCall): void => {
        this.uploads.onOpened(ticket, opened);
        opened.onEnd = onEnd;
        resolve(opened);
      };
      const start = (): void => this.open(method, options, deadlineMs, mayBeEarly, onOpened, fail);
      const peek = upload && ((onLimit: () => void) => upload.beginAttempt(method, input, onLimit));
      this.uploadAdmission.admit(ticket, options, { start, reject: fail }, peek);
    });
    if (hasOneMessage) call.sendOnly(input);
    else void call.sendAll(input, upload);
    return call;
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
    resolve: (call: ClientStreamCall) => void,
    reject: (error: RpcError) => void,
  ): void {
    const { connections, admission } = this;
    const gated = mayBeEarly ? options : { ...options, idempotent: false };
    const open = () => {
      const rejection = admission.rejection(options, deadlineMs);
      if (rejection !== undefined) return reject(rejection);
      const current = connections.forNewCall();
      if (current === undefined || !canCarry(current, method, gated) || connections.awaitsReplacement(current)) {
        return admission.waitOrFail(method, gated, deadlineMs, open, reject);
      }
      const carrier = isTransfer(options, current) ? connections.bulkConnection(current) : current;
      if (carrier === undefined || !canCarry(carrier, method, gated)) {
        return admission.waitOrFail(method, { ...gated, waitForReady: true }, deadlineMs, open, reject);
      }
      try {
        resolve(new ClientStreamCall(carrier, method, options, onceOpen(options, deadlineMs), 'data'));
      } catch (error) {
        reject(RpcError.from(error));
      }
    };
    open();
  }
}

interface LargeCall extends Omit<UnaryRequest, 'deadlineMs'> {
  readonly upload: UploadTicket;
  /** Ends the call before it has a stream. */
  fail(error: unknown): void;
}

/** The deadline of a call whose stream is open. */
function onceOpen({ stallMs, context }: CallOptions, deadlineMs: number): number {
  return stallMs === undefined ? deadlineMs : (context?.deadline ?? Number.POSITIVE_INFINITY);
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

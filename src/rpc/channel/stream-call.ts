import {
  type AbortSource,
  abortError,
  adoptError,
  asOperationError,
  CLOSE_CODES,
  eitherSignal,
  LIMITS,
  offAbort,
  onAbort,
  operationError,
  originOf,
  RpcError,
  setCalledMethod,
  setOrigin,
} from '../../base/index.js';
import {
  SILENT_STREAM_HANDLER,
  type Stream,
  type StreamHandler,
  TRAFFIC_CLASSES,
  type TrafficClass,
} from '../../transport/index.js';
import type { CallOptions, MethodRef } from '../caller.js';
import { hasStreamResult } from '../interceptor.js';
import type { FlowControl } from '../messages/flow/flow-control.js';
import { ReceiveWindow } from '../messages/flow/receive-window.js';
import { messageBytes, readPayload } from '../messages/payload.js';
import { MessageQueue } from '../messages/queue.js';
import type { Upload } from '../messages/upload.js';
import { MessageWriter } from '../messages/writer.js';
import type { Headers } from '../service.js';
import type { Messages } from '../stream-input.js';
import { readErrorBody } from '../wire/error-body.js';
import { FRAME, readHeaders, STREAM_KIND, streamLengthMax, UNDECIDED_CLASS, writePreamble } from '../wire/frame.js';
import { type FrameSink, RpcFrameReader } from '../wire/frame-reader.js';
import { messageSize } from '../wire/packed-format.js';
import { lastDecoded } from '../wire/weights.js';
import { type InFlightCall, watchSignals } from './call.js';
import type { ClientConnection } from './connection.js';
import { stallTimer } from './stall-timer.js';
import type { Transfer, UploadOutcome } from './uploads/ticket.js';

/**
 * The client's side of a call that has its own stream. The client writes an OPEN frame and its messages, and ends its
 * side of the stream. The server writes at most one HEADERS frame, its messages, and an END or ERROR frame.
 */
export class ClientStreamCall implements InFlightCall, StreamHandler, FrameSink, Transfer {
  readonly deadlineMs: number;
  readonly replies: MessageQueue;
  readonly writer: MessageWriter;
  /** Whether the server has ended the call, with a result or an error. */
  answered = false;
  /** Called once, when the call has ended. */
  onEnd: ((outcome: UploadOutcome) => void) | undefined;
  /** Total size of all replies. */
  repliedBytes = 0;
  /** The server's load, from its END frame. */
  load: number | undefined;
  private readonly connection: ClientConnection;
  private readonly method: MethodRef;
  private readonly flow: FlowControl;
  private readonly stream: Stream;
  private readonly reader: RpcFrameReader;
  private readonly onHeaders: ((headers: Headers) => void) | undefined;
  private readonly signal: AbortSource | undefined;
  private readonly openedMs: number;
  /** Whether the stream has begun as `data`, and may become `bulk`. */
  private readonly isOpenEnded: boolean;
  /** Set while the input is kept for another attempt. */
  private keptInput: Upload | undefined;
  private id = -1;
  private ended = false;
  /** Whether this side of the stream has ended. */
  private sideEnded = false;

  /**
   * Opens the stream and sends the OPEN frame.
   *
   * @throws RpcError `STREAM_LIMIT`, `CALLS_EXHAUSTED`, `INPUT_INVALID` (headers)
   */
  constructor(
    connection: ClientConnection,
    method: MethodRef,
    options: CallOptions | undefined,
    deadlineMs: number,
    defaultClass: TrafficClass,
  ) {
    const trafficClass = options?.priority ?? defaultClass;
    const mayBecomeBulk = options?.priority === undefined;
    const stream = connection.connection?.openStream(trafficClass, SILENT_STREAM_HANDLER, { mayBecomeBulk });
    const { lanes, flow } = connection;
    if (stream === undefined || lanes === undefined || flow === undefined) {
      throw RpcError.of('STREAM_LIMIT', `${connection.name} allows no more streams at the moment`);
    }
    this.connection = connection;
    this.method = method;
    this.flow = flow;
    this.stream = stream;
    this.deadlineMs = deadlineMs;
    this.openedMs = connection.options.clock.nowMs();
    this.isOpenEnded = mayBecomeBulk && trafficClass === 'data';
    this.onHeaders = options?.onHeaders;
    this.reader = new RpcFrameReader(stream, this, streamLengthMax(connection.options.messageBytesMax), flow.memory);
    connection.probes.govern(stream);
    this.id = connection.addCall(this);
    if (this.id < 0) {
      stream.reset(CLOSE_CODES.CANCELLED);
      throw RpcError.of('CALLS_EXHAUSTED', `too many calls to ${connection.name} are in flight`);
    }
    stream.setHandler(this);
    this.replies = this.newQueue(method);
    this.writer = new MessageWriter(flow, stream, {
      id: this.id,
      method,
      name: 'input',
      receiver: connection,
      compression: lanes.compressionOf(method, options),
      mayBecomeBulk,
    });
    try {
      writePreamble(
        stream.out,
        STREAM_KIND.CALL,
        this.isOpenEnded ? UNDECIDED_CLASS : TRAFFIC_CLASSES.indexOf(trafficClass),
      );
      lanes.writeOpen(stream.out, this.id, method, options, deadlineMs, this.openedMs);
      stream.flush();
    } catch (error) {
      connection.removeCall(this.id);
      void this.replies.return();
      throw error;
    }
    options?.onCarrier?.(connection);
    this.signal = watchSignals(options);
    // The replies that precede an error of the input are still delivered.
    this.replies.signal = eitherSignal(options?.signal, options?.context?.signal);
    onAbort(this.signal, this.onAbort);
    if (options?.stallMs !== undefined) this.limitStalls(options);
  }

  /**
   * Sends all messages and ends this side of the stream. If they fail, the call fails with their error.
   *
   * @param upload their owner, unless the call is internal
   */
  async sendAll(input: unknown, upload: Upload | undefined): Promise<void> {
    if (this.writer.isClosed) return;
    this.keptInput = upload;
    try {
      await this.writer.writeAll(upload?.beginAttempt(this.method, input) ?? (input as Messages));
      if (!this.ended) this.endSide();
    } catch (error) {
      // Closing an input that the server no longer reads can fail its pending read, and the reply is still to come.
      if (this.writer.isClosed) return;
      // The handler may have run, because it starts before the first message arrives.
      this.end(adoptError(error).asMaybeExecuted());
    }
  }

  /** Sends the only message and ends this side of the stream. A message that cannot be sent fails the call. */
  sendOnly(message: unknown): void {
    const { writer } = this;
    try {
      writer.write(message);
      if (writer.written === undefined) this.endSide();
      else
        writer.written.then(
          () => writer.isClosed || this.endSide(),
          (error: unknown) => this.failUnsent(error),
        );
    } catch (error) {
      this.failUnsent(error);
    }
  }

  /** Resolves to the reply of a `unary` or `clientStream` call. */
  async onlyReply(): Promise<unknown> {
    let reply: unknown;
    let count = 0;
    for await (const message of this.replies) {
      reply = message;
      if (++count > 1) throw RpcError.of('PEER_VIOLATION', 'more than one reply to a call that expects one');
    }
    if (count === 0) throw RpcError.of('PEER_VIOLATION', 'the call ended without its reply');
    return reply;
  }

  // Members of Transfer

  get sentBytes(): number {
    return this.stream.sentBytes ?? 0;
  }

  get unsentBytes(): number {
    return this.stream.out.length + this.writer.queuedBytes;
  }

  get isBlocked(): boolean {
    return this.stream.isBlocked === true;
  }

  get isBulk(): boolean {
    return this.stream.trafficClass === 'bulk';
  }

  get isDemoted(): boolean {
    return this.isOpenEnded && this.isBulk;
  }

  setBulk(isBulk: boolean): void {
    const isShort = this.sentBytes + this.unsentBytes <= LIMITS.transferBytes;
    if (this.isOpenEnded && isShort && isBulk !== this.isBulk) this.stream.setClass(isBulk ? 'bulk' : 'data');
  }

  // Methods of PendingCall

  fail(error: RpcError): void {
    this.id = -1;
    this.end(error);
  }

  withdraw(): boolean {
    return true;
  }

  // Methods of StreamHandler

  onData(data: Buffer, fin: boolean): void {
    this.connection.onBatch();
    this.connection.probes.onData(this.stream, data.length);
    const fault = this.reader.push(data, fin);
    if (fault === 'later') return;
    if (fault === 'overBudget') {
      this.end(this.flow.memory.reject('partially received messages', { maybeExecuted: true }));
    } else if (fault !== undefined) this.end(RpcError.of('PEER_VIOLATION', `the reply stream is ${fault}`));
    else if (fin && !this.ended) this.end(RpcError.of('PEER_VIOLATION', 'the reply stream ended without END'));
  }

  onReset(code: number): void {
    this.end(
      RpcError.of('CONNECTION_LOST', `the server ended the stream (code ${code}); the call may have been executed`),
    );
  }

  onStopped(): void {
    // The server reads no more messages. Its END or ERROR frame follows.
    this.writer.close();
  }

  onDrained(): void {
    this.writer.onDrained();
  }

  // Methods of FrameSink

  onFrame(type: number, flags: number, _callId: number, bytes: Buffer, start: number, end: number): boolean {
    if (this.ended) return false;
    try {
      switch (type) {
        case FRAME.ACCEPTED:
          this.onAccepted();
          return true;
        case FRAME.MESSAGE:
          this.onAccepted();
          this.repliedBytes += messageSize(bytes, start, end);
          this.replies.push(
            readPayload(flags, bytes, start, end, this.connection.options.messageBytesMax),
            messageBytes(flags, bytes, start, end),
            end - start,
            lastDecoded.heapBytes,
          );
          return true;
        case FRAME.END:
          this.load = this.connection.readLoad(bytes, start, end);
          this.answered = true;
          this.end(undefined);
          return false;
        case FRAME.ERROR:
          this.connection.readLoad(bytes, start, end);
          this.answered = true;
          this.end(setCalledMethod(readErrorBody(bytes, start, end, this.onHeaders), this.method.name));
          return false;
        case FRAME.HEADERS: {
          const target: { headers: Headers | undefined; payloadStart: number } = {
            headers: undefined,
            payloadStart: 0,
          };
          readHeaders(bytes, start, end, target);
          if (target.headers !== undefined) this.onHeaders?.(target.headers);
          return true;
        }
        default:
          return true;
      }
    } catch (error) {
      // The handler has run. Only its answer cannot be read.
      this.end(adoptError(error).asMaybeExecuted());
      return false;
    }
  }

  // Private

  private newQueue({ definition }: MethodRef): MessageQueue {
    const { connection, stream, flow } = this;
    const onAbandoned = (): void => this.abandon(CLOSE_CODES.CANCELLED);
    if (!hasStreamResult(definition.kind)) return new MessageQueue(undefined, onAbandoned);
    const window = new ReceiveWindow(flow.windows, stream, this.id, (error) => queue.evict(error));
    const queue = new MessageQueue(window, onAbandoned);
    queue.heap = flow.memory.claimHeap();
    queue.onLastRead = queue.heap?.release;
    queue.overdueError = () => {
      if (this.signal?.aborted === true) return abortError(this.signal, true);
      if (flow.clock.nowMs() < this.deadlineMs) return undefined;
      return operationError('DEADLINE', `the replies from ${connection.name} were not read in time`);
    };
    return queue;
  }

  private limitStalls(options: CallOptions): void {
    let checkedBytes = 0;
    this.writer.stallTimer = stallTimer(this.flow.clock, options, {
      maybeExecuted: true,
      awaitsInput: () =>
        !(this.sideEnded || this.writer.isClosed || this.writer.isPaused || this.keptInput?.awaitsCommit === true),
      isSending: () => {
        const hasSent = this.sentBytes > checkedBytes;
        checkedBytes = this.sentBytes;
        return hasSent && this.unsentBytes > 0;
      },
      fail: (error) => this.end(error),
    });
  }

  private failUnsent(error: unknown): void {
    const failure = adoptError(error);
    const { code, message, reason } = failure;
    const unsent = asOperationError(new RpcError(code, message, { reason, maybeExecuted: false, cause: error }));
    this.end(setOrigin(unsent, originOf(failure)));
  }

  /** A handler has used the input, or may have, so no other attempt can send it. */
  private onAccepted(): void {
    this.keptInput?.commit();
    this.keptInput = undefined;
  }

  private endSide(): void {
    this.sideEnded = true;
    this.stream.end();
  }

  private readonly onAbort = (): void => {
    if (this.signal === undefined) return;
    const error = abortError(this.signal, true);
    this.end(error);
    this.replies.cutShort(error);
  };

  /** Ends the call. If the server has not ended it, it is notified to stop. */
  private end(error: RpcError | undefined): void {
    if (this.ended) return;
    const serverFinished = error === undefined;
    const outcome = this.outcomeOf(error);
    this.ended = true;
    this.unregister();
    const code = error?.reason === 'DEADLINE' ? CLOSE_CODES.DEADLINE_EXCEEDED : CLOSE_CODES.CANCELLED;
    if (!serverFinished) this.stream.stop(code);
    // After its END frame, the server no longer reads messages that this side may still be sending.
    if (!serverFinished || !this.sideEnded) this.stream.reset(code);
    if (error?.maybeExecuted !== false) this.onAccepted();
    this.writer.close();
    this.replies.finish(asOperationError(error));
    this.replies.heap?.releaseWith(this.replies);
    this.onEnd?.(outcome);
  }

  private outcomeOf(error: RpcError | undefined): UploadOutcome {
    if (error === undefined) return 'succeeded';
    const { connection, unsentBytes } = this;
    const waitsForLink = error.reason === 'DEADLINE' && unsentBytes > 0 && !this.isBlocked;
    const sharesLink = (connection.connection?.unsentBytes ?? 0) + this.flow.queuedBytes > unsentBytes;
    // A silent peer is an outage.
    const isResponsive = connection.heardMs > (this.openedMs + this.deadlineMs) / 2;
    return waitsForLink && sharesLink && isResponsive ? 'crowdedOut' : 'failed';
  }

  private abandon(code: number): void {
    if (this.ended) return;
    this.ended = true;
    this.unregister();
    this.stream.stop(code);
    this.stream.reset(code);
    this.onAccepted();
    this.writer.close();
    this.onEnd?.('failed');
  }

  private unregister(): void {
    this.writer.stallTimer?.stop();
    offAbort(this.signal, this.onAbort);
    const id = this.id;
    this.id = -1;
    if (id >= 0) this.connection.removeCall(id);
  }
}

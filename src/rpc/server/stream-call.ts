import {
  CLOSE_CODES,
  isPromise,
  LIMITS,
  RpcError,
  type RpcReason,
  setLivenessTimer,
  type Timer,
} from '../../base/index.js';
import {
  SILENT_STREAM_HANDLER,
  type Stream,
  type StreamHandler,
  TRAFFIC_CLASSES,
  type TrafficClass,
} from '../../transport/index.js';
import { NO_KEY } from '../fairness-key.js';
import { RESUME_HEADER } from '../headers.js';
import { hasStreamInput, hasStreamResult } from '../interceptor.js';
import type { DelayProbes } from '../messages/delay-probes.js';
import type { FlowControl } from '../messages/flow/flow-control.js';
import { compressionOf, messageBytes, readPayload } from '../messages/payload.js';
import { MessageWriter } from '../messages/writer.js';
import { movedError } from '../moved.js';
import { expiredError, isShed, overloaded } from '../overload/errors.js';
import type { AnyMethod, MethodKind } from '../service.js';
import { writeErrorBody } from '../wire/error-writer.js';
import { beginFrame, endFrame, FRAME, streamLengthMax, UNDECIDED_CLASS, writeEmptyFrame } from '../wire/frame.js';
import { type FrameFault, type FrameSink, RpcFrameReader } from '../wire/frame-reader.js';
import { readCallHead } from '../wire/head-reader.js';
import { ACCEPT_FEATURE, HEARTBEAT_FEATURE } from '../wire/hello.js';
import { lastDecoded } from '../wire/weights.js';
import { admit } from './admission.js';
import { throwIfRevoked } from './call-context.js';
import type { StoppableCall } from './call-stopper.js';
import type { ConnectionCalls } from './connection-calls.js';
import { backlogFor, DeferredCall } from './deferred-call.js';
import { endedByCaller, handlerError, outputError } from './handler-error.js';
import { HandlerOutput } from './handler-output.js';
import type { Heartbeats } from './heartbeats.js';
import { writeHeadersOf } from './lane.js';
import { type Ending, recordEnd } from './outcome.js';
import { checkRequestFlags } from './request-flags.js';
import { checkInput, checkOutput } from './schemas.js';
import type { ServerCall } from './server-call.js';
import { StreamInput } from './stream-input.js';
import { checkAndHandle } from './unary-calls.js';

/**
 * The server's side of a call with a dedicated stream: a streaming call, or a unary call whose message is too large for
 * a lane.
 *
 * The call takes its slot with its first message, so that calls without one cannot starve others. Until then it counts
 * against its certificate's limit of calls that await a message. The handler of a method that reads a stream without
 * a request starts earlier; if it replies before the first message has arrived, the call takes its slot then. A slot that was
 * reserved for the call is taken immediately.
 */
export class ServerStreamCall implements StreamHandler, FrameSink, StoppableCall {
  deadlineMs = Number.POSITIVE_INFINITY;
  streamPermission: string | undefined;
  call: ServerCall | undefined;
  private readonly calls: ConnectionCalls;
  private readonly flow: FlowControl;
  private readonly heartbeats: Heartbeats;
  private readonly probes: DelayProbes;
  private readonly stream: Stream;
  private readonly trafficClass: TrafficClass;
  private readonly mayBecomeBulk: boolean;
  private readonly reader: RpcFrameReader;
  private inputs: StreamInput | undefined;
  private writer: MessageWriter | undefined;
  /** Times out the wait for the head, and then for the message. */
  private timer: Timer | undefined;
  /** Set if each reply is sent with the input that resumes after it. Holds the input as it was before validation. */
  private positions: { input?: unknown } | undefined;
  /** Set while the handler runs. */
  private execution: Promise<void> | undefined;
  private receivedBytes = 0;
  private receivedMessages = 0;
  private started = false;
  private answered = false;
  /** Whether the answer is decided, and follows the replies that wait. */
  private isAnswerPending = false;
  /** Whether a message is invalid, but its error is not known yet. */
  private isInputRejected = false;
  private headersSent = false;
  /** Whether the call counts among those that wait for their first message. */
  private isWaiting = false;

  constructor(
    calls: ConnectionCalls,
    flow: FlowControl,
    heartbeats: Heartbeats,
    probes: DelayProbes,
    stream: Stream,
    classNumber: number,
  ) {
    this.calls = calls;
    this.flow = flow;
    this.heartbeats = heartbeats;
    this.probes = probes;
    this.stream = stream;
    const { clock, limits } = calls.server;
    this.trafficClass = TRAFFIC_CLASSES[classNumber] ?? 'data';
    this.mayBecomeBulk = classNumber === UNDECIDED_CLASS;
    stream.setClass(this.trafficClass);
    probes.govern(stream);
    this.reader = new RpcFrameReader(stream, this, LIMITS.laneFrameBytesMax, flow.memory);
    this.timer = clock.setTimer(
      limits.helloTimeoutMs,
      () => this.reject('timed out waiting for the head of the call'),
      { unref: true },
    );
  }

  // StreamHandler

  onData(data: Buffer, fin: boolean): void {
    this.receivedBytes += data.length;
    this.probes.onData(this.stream, data.length);
    const fault = this.reader.push(data, fin);
    if (fault === 'later') return;
    if (fault !== undefined) {
      this.rejectMessage(this.faultError(fault));
      return;
    }
    if (fin) this.onInputsEnd();
    else if (this.timer === undefined && this.awaitsMessage()) this.watchProgress(this.calls.server.clock.nowMs());
  }

  onReset(code: number): void {
    this.stop(endedByCaller(code === CLOSE_CODES.DEADLINE_EXCEEDED));
  }

  onStopped(code: number): void {
    this.stop(endedByCaller(code === CLOSE_CODES.DEADLINE_EXCEEDED));
  }

  onDrained(): void {
    this.writer?.onDrained();
  }

  // FrameSink

  onFrame(type: number, flags: number, callId: number, bytes: Buffer, start: number, end: number): boolean {
    if (this.answered) return false;
    try {
      if (this.call === undefined) {
        if (type !== FRAME.OPEN)
          throw RpcError.of('MESSAGE_UNDECODABLE', 'the first frame of a call’s stream is not its head');
        this.open(flags, callId, bytes, start, end);
      } else if (type === FRAME.MESSAGE && this.inputs?.isReleased !== true && !this.isInputRejected)
        this.onMessage(this.call, flags, bytes, start, end);
    } catch (error) {
      this.rejectMessage(RpcError.from(error));
    }
    return !this.answered && !this.isAnswerPending;
  }

  // StoppableCall

  /** A stream of replies may be endless, so it must not outlast the background work for which it was accepted. */
  get isStoppedByDrain(): boolean {
    const { call } = this;
    if (call === undefined) return false;
    return call.isResumable || (call.isOfBackgroundWork && hasStreamResult(call.served.definition.kind));
  }

  get isWatch(): boolean {
    return this.call?.served.definition.isWatch === true;
  }

  /** A stream stays if its method has no slot to spare, because a waiting call would take its own, perhaps for good. */
  get isMovable(): boolean {
    const { isResumable = false, capacity, fairnessKey = NO_KEY } = this.call ?? {};
    return isResumable && (capacity === undefined || (!capacity.pool.isFull && capacity.allowsKey(fairnessKey)));
  }

  /** Notifies the handler that the caller has stopped waiting, and ends the stream. */
  stop(error: RpcError): void {
    this.timer?.cancel();
    if (!this.started) this.finish();
    if (this.answered) return;
    const { call } = this;
    if (call !== undefined) {
      recordEnd(call, 'stopped', error);
      this.calls.forget(call.callId, this);
      this.abortHandler(call, error);
    }
    if (this.discardsInputs(error)) this.inputs?.queue.abort(error);
    else if (error.reason === 'CONNECTION_LOST') this.inputs?.queue.finish(error);
    else this.inputs?.queue.cutShort(error);
    if (error.reason === 'DEADLINE' && call?.hasStarted === false) this.answerError(expiredError());
    else if (error.reason === 'DEADLINE' || isShed(error)) this.answerError(error);
    else if (STOPS_BY_SERVER.has(error.reason)) this.rejectInput(error);
    else {
      this.answered = true;
      this.stream.stop(CLOSE_CODES.CANCELLED);
      this.stream.reset(CLOSE_CODES.CANCELLED);
      this.reader.release();
      this.writer?.close();
    }
  }

  // Private

  /** Whether the handler loses its unread messages when the call is stopped with this error. */
  private discardsInputs({ reason }: RpcError): boolean {
    // What has arrived before a connection was lost is still delivered, because the caller has not withdrawn it.
    return reason !== 'CONNECTION_LOST' && this.call?.served.isInternal === false;
  }

  private open(flags: number, callId: number, bytes: Buffer, start: number, end: number): void {
    this.timer?.cancel();
    this.timer = undefined;
    const { server, peerCalls } = this.calls;
    const call = admit(this.calls, readCallHead(flags, bytes, start, end), callId, this.trafficClass);
    const { served } = call;
    try {
      checkRequestFlags(served, flags);
      if (served.isOfUsers) this.calls.takeStream(call);
      if (peerCalls.withoutMessage >= server.limits.callsPerPeerMax) {
        throw overloaded(
          'too many calls from this certificate are waiting for their request message',
          server.limits.retryAfterMs,
        );
      }
    } catch (error) {
      this.calls.finish(call);
      throw error;
    }
    // An upload that a closed window keeps from sending would find no slot later, when it can no longer be retried.
    const isHeldBack = this.flow.windows.windowBytes === 0 && hasStreamInput(served.definition.kind);
    if (call.isGranted || isHeldBack) this.calls.takeSlot(call);
    this.isWaiting = true;
    server.slots.countWaiting(1, peerCalls);
    if (served.isWork) server.countAwaitedMessage(1);
    if (served.definition.kind !== 'unary') this.streamPermission = served.right;
    this.readResumeHeader(call);
    if (this.calls.supports(HEARTBEAT_FEATURE)) call.heartbeats = this.heartbeats;
    this.deadlineMs = call.deadlineMs;
    this.reader.setLengthMax(streamLengthMax(server.limits.messageBytesMax));
    this.call = call;
    const policy = this.calls.compression(served);
    const compression = policy && compressionOf(policy, served.definition);
    const { kind } = served.definition;
    this.calls.watch(callId, this);
    // The RETIRED frame may have overtaken this stream.
    if (this.calls.isRetired && this.isWatch) throw movedError();
    this.writer = new MessageWriter(this.flow, this.stream, {
      id: callId,
      method: served,
      name: 'output',
      receiver: this.calls,
      compression,
      mayBecomeBulk: this.mayBecomeBulk,
      replyDeadlineMs: hasStreamResult(kind) ? undefined : call.deadlineMs,
    });
    if (kind === 'unary' || kind === 'serverStream') return;
    this.calls.startHandler(call);
    this.inputs = new StreamInput(this.calls, call, this.flow, this.stream, (error) => this.rejectInput(error));
    const { queue, window } = this.inputs;
    queue.onFirstRead = () => {
      window.require(LIMITS.streamWindowBytesMin);
      if (this.calls.supports(ACCEPT_FEATURE)) this.sendAccepted(call);
    };
    if (served.definition.streamRequest !== undefined)
      window.require(1); // The handler needs one message in order to start.
    else this.start(call, kind, queue);
  }

  /** Lets the client free the input that it keeps for a retry. Before this, an interceptor or a pool may still reject the call. */
  private sendAccepted(call: ServerCall): void {
    if (this.answered) return;
    writeEmptyFrame(this.stream.out, FRAME.ACCEPTED, 0, call.callId);
    this.stream.flush();
  }

  private readResumeHeader(call: ServerCall): void {
    const value = call.headers[RESUME_HEADER];
    if (value === undefined) return;
    // A handler may pass its headers on to other calls.
    Reflect.deleteProperty(call.headers, RESUME_HEADER);
    call.isResumable = call.served.definition.resume !== undefined;
    if (!call.isResumable || value !== call.served.calledName) return;
    this.positions = {};
    call.setHeader(RESUME_HEADER, value);
  }

  private onMessage(call: ServerCall, flags: number, bytes: Buffer, start: number, end: number): void {
    const { definition } = call.served;
    this.takeSlot(call);
    const sizeBytes = messageBytes(flags, bytes, start, end);
    const message =
      this.inputs === undefined
        ? this.calls.readMessage(call, flags, bytes, start, end)
        : this.inputs.decode(flags, bytes, start, end);
    const { heapBytes } = lastDecoded;
    if (this.positions !== undefined)
      this.positions.input = readPayload(flags, bytes, start, end, this.calls.server.limits.messageBytesMax);
    if (!this.started) {
      this.inputs?.queue.heap?.change(heapBytes);
      this.inputs?.window.require(0);
      this.inputs?.window.onRead(sizeBytes);
      this.onRequest(call, message);
      return;
    }
    if (this.inputs === undefined) throw RpcError.of('KIND_MISMATCH', `${call.method} takes one message`);
    const checked = this.validate(call, definition.input, message, ++this.receivedMessages);
    if (isPromise(checked)) this.rejectPromise(call, checked);
    else this.inputs.push(checked, sizeBytes, end - start, heapBytes);
  }

  /**
   * Fails the call, because with an asynchronous schema a message could overtake an earlier one. But zod also returns a promise
   * if a synchronous refinement throws, so an immediate rejection decides the error.
   */
  private rejectPromise(call: ServerCall, checked: Promise<unknown>): void {
    const { clock, failureLog } = this.calls.server;
    const message = 'an asynchronous schema cannot validate the messages of a stream';
    this.isInputRejected = true;
    const timer = clock.setTimer(0, () => this.rejectMessage(RpcError.of('INPUT_INVALID', message)));
    checked.catch((thrown: unknown) => {
      timer.cancel();
      if (!call.done) this.rejectMessage(handlerError(thrown, call, failureLog));
    });
  }

  /** Handles the message that the handler needs in order to start: the only one, or the request that precedes a stream. */
  private onRequest(call: ServerCall, message: unknown): void {
    const { kind, streamRequest, input } = call.served.definition;
    // As on a lane, a unary call needs its permission when its request has arrived, and its schema runs after the backlog.
    if (kind === 'unary') this.calls.requireAccess(call.served);
    const checked = kind === 'unary' ? message : this.validate(call, streamRequest ?? input, message);
    if (!isPromise(checked)) {
      this.startOrDefer(call, checked);
      return;
    }
    const { failureLog } = this.calls.server;
    this.started = true;
    checked.then(
      (request) => (this.answered ? this.finish() : this.startOrDefer(call, request)),
      (thrown: unknown) => this.rejectUnstarted(call.abortReason ?? handlerError(thrown, call, failureLog)),
    );
  }

  /** @throws RpcError the error for the caller */
  private validate(call: ServerCall, schema: AnyMethod['input'], message: unknown, number?: number): unknown {
    if (schema === undefined) return message;
    const { rootContext, failureLog } = this.calls.server;
    try {
      return rootContext.run(() => checkInput(call, failureLog, schema, message, number));
    } catch (thrown) {
      throw handlerError(thrown, call, failureLog);
    }
  }

  /** Starts the handler with its request, now or from the backlog. */
  private startOrDefer(call: ServerCall, request: unknown): void {
    const input = this.inputs === undefined ? request : { request, messages: this.inputs.queue };
    const { calls } = this;
    const { server } = calls;
    const start = (): void => {
      call.setWaiting(false);
      this.start(call, call.served.definition.kind, input);
    };
    const backlog = backlogFor(calls, call);
    if (backlog !== undefined) {
      this.started = true;
      call.setWaiting(true);
      const reject = (error: RpcError): void => this.rejectUnstarted(error);
      server.backlog.add(backlog, new DeferredCall(calls, call, call.messageBytes, { start, reject }));
    } else if (call.deadlineMs <= server.clock.nowMs()) {
      // The message has arrived after its head, and a busy event loop delays the timer of the deadline.
      this.rejectUnstarted(expiredError(), 'shed');
    } else start();
  }

  private rejectUnstarted(error: RpcError, ending?: Ending): void {
    this.started = false;
    this.answerError(error, ending);
  }

  /** @throws RpcError `OVERLOADED` */
  private takeSlot(call: ServerCall): void {
    if (!this.isWaiting) return;
    this.timer?.cancel();
    if (!call.hasSlot) {
      this.calls.requireFreeSlot(call.served, this.trafficClass);
      this.calls.takeSlot(call);
    }
    this.stopWaiting();
  }

  private stopWaiting(): void {
    if (!this.isWaiting) return;
    const { server, peerCalls } = this.calls;
    this.isWaiting = false;
    server.slots.countWaiting(-1, peerCalls);
    if (this.call?.served.isWork === true) server.countAwaitedMessage(-1);
  }

  /** Whether the call has no message yet, but should have: its handler needs a request, or a part of the first has arrived. */
  private awaitsMessage(): boolean {
    return this.isWaiting && (!this.started || this.reader.pendingBytes > 0);
  }

  /** Rejects the call when its first message stalls, or has taken too long since `startMs`. */
  private watchProgress(startMs: number): void {
    const { clock, limits } = this.calls.server;
    // A message that has not begun may be queued at the client, behind those of its other calls.
    const mayBeQueued = this.reader.pendingBytes === 0 && !this.flow.memory.isPeerUncontrolled;
    const receivedBytes = (): number => this.receivedBytes + (mayBeQueued ? this.probes.receivedBytes : 0);
    const enoughBytes = receivedBytes() + LIMITS.messageProgressBytesMin;
    const check = (): void => {
      const isInTime = clock.nowMs() < startMs + LIMITS.messageMsMax;
      if (isInTime && receivedBytes() >= enoughBytes) {
        if (!this.yieldSlot()) this.watchProgress(startMs);
      } else if (mayBeQueued) {
        this.countRefusal();
        this.rejectInput(overloaded('its message waited too long to be sent', limits.retryAfterMs));
      } else this.reject('its message did not arrive in time');
    };
    this.timer = setLivenessTimer(clock, LIMITS.messageStallMsMax, check);
  }

  /**
   * Rejects a call that has not started if its slot is due to another certificate, so that slow uploads cannot occupy a
   * whole pool. The client queues it again.
   */
  private yieldSlot(): boolean {
    const { server, peerCalls } = this.calls;
    const served = this.started ? undefined : this.call?.served;
    if (served === undefined || !server.grants.exceedsShare(served, peerCalls)) return false;
    server.counters.refusedOverload++;
    const message = `${server.identity.id} needs this slot of ${served.name} for another certificate`;
    this.answerError(overloaded(message, server.limits.retryAfterMs, { concurrency: served.slots?.limit }));
    return true;
  }

  private onInputsEnd(): void {
    if (this.isInputRejected) return;
    this.inputs?.queue.finish();
    if (!this.started && !this.answered) {
      const missing = this.inputs === undefined ? 'message' : 'request';
      this.answerError(RpcError.of('MESSAGE_UNDECODABLE', `the call’s stream ended without its ${missing}`));
    }
  }

  private start(call: ServerCall, kind: MethodKind, input: unknown): void {
    this.started = true;
    this.execution = this.calls.server.rootContext.run(() => this.executeAndAnswer(call, kind, input));
  }

  private executeAndAnswer(call: ServerCall, kind: MethodKind, input: unknown): Promise<void> {
    return this.execute(call, kind, input).then(
      () => {
        this.finish();
        // As on a lane, a unary call has succeeded even if its reply still waits for room.
        if (kind === 'unary') recordEnd(call, 'succeeded');
        this.answerWhenWritten(call, () => this.answerEnd(call));
      },
      (error: unknown) => {
        this.finish();
        // A handler usually reacts to a cancellation by throwing, which is not a failure.
        if (this.answered || this.isAnswerPending) return;
        const failure = handlerError(error, call, this.calls.server.failureLog);
        this.answerWhenWritten(call, () => this.answerError(failure));
      },
    );
  }

  /** Notifies the handler that its call has ended, and closes the streams that it has returned. */
  private abortHandler(call: ServerCall, error: RpcError): void {
    if (call.abortReason !== undefined) return;
    call.abort(error);
    const closed = call.handlerOutput?.close(error);
    // Only the streams of the application have a permission.
    if (this.execution === undefined || this.streamPermission === undefined) return;
    void this.calls.server.abandoned.watch(call.served, Promise.all([this.execution, closed]), () => {
      this.stopWaiting();
      this.heartbeats.stopFor(call.callId);
      this.calls.abandon(call);
    });
  }

  private async execute(call: ServerCall, kind: MethodKind, input: unknown): Promise<void> {
    const { output: schema } = call.served.definition;
    if (!hasStreamResult(kind)) {
      const reply = await checkOutput(schema, await this.callHandler(call, input));
      if (!this.answered) this.send(call, reply);
      return;
    }
    const deliver = (reply: unknown): Promise<void> | undefined => this.deliver(call, reply);
    call.handlerOutput = new HandlerOutput();
    await call.handlerOutput.read(
      () => this.callHandler(call, input),
      schema === undefined ? deliver : async (message) => deliver(await checkOutput(schema, message)),
    );
    this.writeReplyHeaders(call);
  }

  private callHandler(call: ServerCall, input: unknown): unknown {
    const { isInternal, definition } = call.served;
    const { clock, backlog } = this.calls.server;
    // The caller decides how long after the head its message arrives.
    throwIfRevoked(call.context);
    const beforeMs = clock.nowMs();
    const output = definition.kind === 'unary' ? checkAndHandle(call, input) : call.handle(input);
    if (!isInternal) backlog.onHandlerReturned(clock.nowMs() - beforeMs);
    return output;
  }

  /** Sends a message of a stream. Returns a promise if the next one has to wait. */
  private deliver(call: ServerCall, reply: unknown): Promise<void> | undefined {
    if (this.answered || this.isAnswerPending) return undefined;
    const { positions } = this;
    this.send(call, positions === undefined ? reply : [reply, call.served.definition.resume?.(positions.input, reply)]);
    return this.writer?.pause();
  }

  private send(call: ServerCall, message: unknown): void {
    this.takeSlot(call);
    try {
      this.writeReplyHeaders(call);
      this.writer?.write(message);
      this.heartbeats.onSent();
    } catch (error) {
      throw outputError(error, call);
    }
  }

  /** Call it before each message and at the end. Only the first call can write headers, so later ones fail the stream. */
  private writeReplyHeaders(call: ServerCall): void {
    const headers = call.replyHeaders;
    const isLate = this.headersSent;
    this.headersSent = true;
    if (headers === undefined || this.answered) return;
    if (isLate) throw RpcError.of('OUTPUT_INVALID', `header ${Object.keys(headers)} was set after the first message`);
    call.replyHeaders = undefined;
    const mark = beginFrame(this.stream.out, FRAME.HEADERS, 0, call.callId);
    writeHeadersOf(this.stream.out, mark, headers);
    endFrame(this.stream.out, mark);
  }

  /** Replies that wait need no slot, but their call can still be stopped. */
  private answerWhenWritten(call: ServerCall, answer: () => void): void {
    if (this.isAnswerPending) return;
    const written = this.writer?.written;
    if (written === undefined) answer();
    else {
      this.isAnswerPending = true;
      // The caller may read only once it has stopped sending.
      this.stream.stop(CLOSE_CODES.NONE);
      this.reader.release();
      written.then(answer, (error: unknown) => this.answerError(outputError(error, call)));
    }
  }

  private answerEnd(call: ServerCall): void {
    if (this.answered) return;
    this.answered = true;
    this.calls.forget(call.callId, this);
    recordEnd(call, 'succeeded');
    const load = this.calls.reportLoad();
    const mark = beginFrame(this.stream.out, FRAME.END, 0, call.callId);
    const at = this.stream.out.reserve(2);
    this.stream.out.bytes.writeUInt16BE(load, at);
    this.stream.out.commit(2);
    endFrame(this.stream.out, mark);
    this.closeStream();
  }

  private answerError(error: RpcError, ending: Ending = 'failed'): void {
    this.timer?.cancel();
    if (!this.started) this.finish();
    if (this.answered) return;
    this.answered = true;
    const { call } = this;
    if (call !== undefined) {
      this.calls.forget(call.callId, this);
      recordEnd(call, ending, error);
      this.abortHandler(call, error);
    }
    this.inputs?.queue.finish(error);
    const load = this.calls.reportLoad();
    const mark = beginFrame(this.stream.out, FRAME.ERROR, 0, call?.callId ?? 0);
    const headers = this.headersSent ? undefined : call?.errorHeaders;
    writeErrorBody(this.stream.out, load, error, this.calls.dialect, headers);
    endFrame(this.stream.out, mark);
    this.closeStream();
  }

  private closeStream(): void {
    this.stream.end();
    // Further messages of the client are not read.
    this.stream.stop(CLOSE_CODES.NONE);
    this.stream.setHandler(SILENT_STREAM_HANDLER);
    this.reader.release();
    this.writer?.close();
  }

  private faultError(fault: FrameFault): RpcError {
    const { limits } = this.calls.server;
    switch (fault) {
      case 'tooLong':
        return RpcError.of('MESSAGE_TOO_LARGE', `a message is larger than ${limits.messageBytesMax} bytes`);
      case 'overBudget':
        this.countRefusal();
        return this.flow.memory.reject('partially received messages', { retryAfterMs: limits.retryAfterMs });
      default:
        return RpcError.of('MESSAGE_UNDECODABLE', `the call’s stream is ${fault}`);
    }
  }

  /** A call that has started counts as failed instead. */
  private countRefusal(): void {
    if (this.call?.hasStarted !== true) this.calls.server.counters.refusedOverload++;
  }

  /** Answers invalid input with an error. The handler may have started with earlier messages. */
  private rejectInput(error: RpcError): void {
    this.answerError(this.started ? error.asMaybeExecuted() : error);
  }

  /** Like {@link rejectInput}, but the caller first gets the replies to its earlier messages. */
  private rejectMessage(error: RpcError): void {
    const { call } = this;
    if (call === undefined || this.writer?.written === undefined) {
      this.rejectInput(error);
      return;
    }
    const failure = error.asMaybeExecuted();
    this.answerWhenWritten(call, () => this.answerError(failure));
    recordEnd(call, 'failed', failure);
    this.abortHandler(call, failure);
    this.inputs?.queue.finish(failure);
    this.writer.releaseProducer();
  }

  private reject(why: string): void {
    // When thousands of subscriptions open together, their first bytes can be late through no fault of their own.
    const retryable = this.call === undefined || this.call.isResumable;
    this.rejectInput(RpcError.of('MESSAGE_UNDECODABLE', why, { retryable }));
  }

  /** Counts the call as ended. Its handler has finished, or has never started. */
  private finish(): void {
    const { call } = this;
    if (call === undefined) return;
    const { clock, handlerLatency } = this.calls.server;
    // Only unary calls are measured, because the duration of a stream depends on its reader.
    const isMeasured = this.execution !== undefined && call.served.definition.kind === 'unary';
    if (isMeasured) handlerLatency[this.trafficClass].record(clock.nowMs() - call.startedMs);
    this.execution = undefined;
    this.stopWaiting();
    this.inputs?.release();
    this.calls.finish(call);
    if (this.writer?.written === undefined) this.calls.forget(call.callId, this);
    this.heartbeats.stopFor(call.callId);
  }
}

/** The reasons for which a server ends a stream that its caller still waits for. */
const STOPS_BY_SERVER: ReadonlySet<RpcReason> = new Set<RpcReason>(['FORBIDDEN', 'DRAINING', 'PARTITION_LOST']);

import { isPromise, LIMITS, RpcError, type Settle } from '../../base/index.js';
import { encodeFor } from '../messages/encoding.js';
import { SMALL_MESSAGE_BYTES } from '../messages/flow/connection-memory.js';
import type { FlowControl } from '../messages/flow/flow-control.js';
import { type CompressionAlgorithm, compressMessage, type Payload, tooLarge } from '../messages/payload.js';
import { expiredError } from '../overload/errors.js';
import { isThenable, PendingAnswer } from '../pending-answer.js';
import { readCallHead } from '../wire/head-reader.js';
import { countedBytes, type EncodedMessage, joinedMessage } from '../wire/message.js';
import { admit } from './admission.js';
import type { StoppableCall } from './call-stopper.js';
import type { ConnectionCalls } from './connection-calls.js';
import { backlogFor, DeferredCall, type DeferredOutcome } from './deferred-call.js';
import { handlerError, outputError } from './handler-error.js';
import { bodyBytes, type ServerLane } from './lane.js';
import { LargeReply } from './large-reply.js';
import type { MethodBacklog } from './method-backlog.js';
import { throwIfAbandoned } from './method-table.js';
import { recordEnd, recordStart } from './outcome.js';
import { checkInput, checkOutput } from './schemas.js';
import type { ServerCall } from './server-call.js';

/** Runs the unary calls that arrive on a connection's lanes and answers each exactly once. */
export class UnaryCalls {
  private readonly calls: ConnectionCalls;
  private readonly flow: FlowControl;

  constructor(calls: ConnectionCalls, flow: FlowControl) {
    this.calls = calls;
    this.flow = flow;
  }

  /** Handles a REQUEST frame of a lane. */
  onRequest(lane: ServerLane, flags: number, callId: number, bytes: Buffer, start: number, end: number): void {
    const { calls } = this;
    if (!calls.checkId(callId)) return;
    let call: ServerCall | undefined;
    let payloadStart: number;
    try {
      const head = readCallHead(flags, bytes, start, end);
      payloadStart = head.payloadStart;
      call = admit(calls, head, callId, lane.trafficClass);
      const { kind } = call.served.definition;
      if (kind !== 'unary') throw RpcError.of('KIND_MISMATCH', `${call.method} is of kind ${kind}, not unary`);
    } catch (thrown) {
      if (call !== undefined) calls.finish(call);
      const error = RpcError.from(thrown);
      if (error.reason === 'MESSAGE_UNDECODABLE') calls.server.counters.refusedUndecodable++;
      lane.error(callId, calls.reportLoad(), error, calls.dialect, calls.isIdle);
      return;
    }
    const backlog = backlogFor(calls, call);
    if (backlog === undefined) this.start(lane, call, flags, bytes, payloadStart, end);
    else this.defer(backlog, lane, call, flags, Buffer.from(bytes.subarray(payloadStart, end)));
  }

  /** The message stays encoded while the call waits, which bounds its memory and makes shedding cheap. */
  private defer(backlog: MethodBacklog, lane: ServerLane, call: ServerCall, flags: number, message: Buffer): void {
    const { calls } = this;
    let isAnswered = false;
    const waiting: DeferredOutcome & StoppableCall = {
      call,
      deadlineMs: call.deadlineMs,
      start: () => {
        calls.forget(call.callId, waiting);
        this.start(lane, call, flags, message, 0, message.length);
      },
      reject: (error) => {
        calls.forget(call.callId, waiting);
        if (isAnswered || calls.closed) calls.finish(call);
        else this.answerError(lane, call, error);
        isAnswered = true;
      },
      stop: (error) => {
        recordEnd(call, 'stopped', error);
        waiting.reject(error.reason === 'DEADLINE' ? expiredError() : error);
      },
    };
    calls.watch(call.callId, waiting);
    calls.server.backlog.add(backlog, new DeferredCall(calls, call, message.length, waiting));
  }

  private start(lane: ServerLane, call: ServerCall, flags: number, bytes: Buffer, start: number, end: number): void {
    let input: unknown;
    try {
      input = this.calls.readMessage(call, flags, bytes, start, end);
    } catch (thrown) {
      this.answerError(lane, call, RpcError.from(thrown));
      return;
    }
    // Internal methods run no code of the application.
    if (call.served.isInternal) this.run(lane, call, input);
    else this.calls.server.rootContext.run(() => this.run(lane, call, input));
  }

  private run(lane: ServerLane, call: ServerCall, input: unknown): void {
    const { output: schema } = call.served.definition;
    this.calls.takeSlot(call);
    let output: unknown;
    try {
      output = checkAndHandle(call, input);
      if (schema !== undefined)
        output = isThenable(output) ? output.then((value) => checkOutput(schema, value)) : checkOutput(schema, output);
    } catch (error) {
      this.answer(lane, call, this.blockedMs(call), error, true);
      return;
    }
    const blockedMs = this.blockedMs(call);
    if (!isThenable(output)) {
      this.answer(lane, call, blockedMs, output, false);
      return;
    }
    const stoppable = new AsyncUnaryCall(this, lane, call);
    this.calls.watch(call.callId, stoppable);
    if (output instanceof PendingAnswer) {
      output.listen(stoppable);
      return;
    }
    // A thenable that is not a promise may throw, or call back twice.
    (isPromise(output) ? output : Promise.resolve(output)).then(
      (value) => stoppable.resolve(value),
      (error: unknown) => stoppable.reject(error),
    );
  }

  /** Handles the outcome of a handler that did not answer immediately. */
  settle(lane: ServerLane, call: ServerCall, stoppable: StoppableCall, outcome: unknown, hasFailed: boolean): void {
    this.calls.forget(call.callId, stoppable);
    this.answer(lane, call, this.calls.server.clock.nowMs() - call.startedMs, outcome, hasFailed);
  }

  /** Returns how long a handler that has just returned has blocked the event loop, and reports it to the backlog. */
  private blockedMs({ served, startedMs }: ServerCall): number {
    const { clock, backlog } = this.calls.server;
    const blockedMs = served.timer.durationMs(startedMs, clock);
    if (!served.isInternal) backlog.onHandlerReturned(blockedMs);
    return blockedMs;
  }

  /** Answers with the handler's output, or with `hasFailed` what it has thrown, unless the caller has stopped waiting. */
  private answer(lane: ServerLane, call: ServerCall, durationMs: number, outcome: unknown, hasFailed: boolean): void {
    const { calls } = this;
    call.durationMs = durationMs;
    calls.server.handlerLatency[call.trafficClass].record(durationMs);
    if (call.done || calls.closed) calls.finish(call);
    else if (hasFailed) this.answerError(lane, call, handlerError(outcome, call, calls.server.failureLog));
    else this.succeed(lane, call, outcome);
  }

  private succeed(lane: ServerLane, call: ServerCall, output: unknown): void {
    const { calls } = this;
    let body: Payload;
    let isCompressed = false;
    try {
      const encoded = encodeFor(calls, output, call.served, 'output');
      const size = countedBytes(encoded);
      if (size > calls.messageBytesMax) throw tooLarge(size, calls.messageBytesMax);
      const policy = calls.compression(call.served);
      body = encoded;
      if (policy !== undefined && size > policy.aboveBytes) {
        if (calls.server.compressor?.accepts(size)) {
          this.compressAndReply(lane, call, encoded, policy.algorithm);
          return;
        }
        const compressed = compressMessage(encoded, policy.algorithm);
        isCompressed = compressed !== undefined;
        body = compressed ?? encoded;
      }
    } catch (thrown) {
      this.answerError(lane, call, outputError(thrown, call));
      return;
    }
    this.reply(lane, call, body, isCompressed);
  }

  /** Compresses a large reply in the background. Until it is sent, the call is in flight and can be stopped. */
  private compressAndReply(
    lane: ServerLane,
    call: ServerCall,
    encoded: EncodedMessage,
    algorithm: CompressionAlgorithm,
  ): void {
    const { calls } = this;
    const { peerCalls } = calls;
    const plain = encoded.tail === undefined ? Buffer.from(joinedMessage(encoded)) : joinedMessage(encoded);
    const waiting = new AsyncUnaryCall(this, lane, call);
    calls.watch(call.callId, waiting);
    peerCalls.compressedBytes += plain.length;
    const finish = (compressed: Buffer | undefined): void => {
      peerCalls.compressedBytes -= plain.length;
      calls.forget(call.callId, waiting);
      if (call.done || calls.closed) calls.finish(call);
      else this.reply(lane, call, compressed ?? plain, compressed !== undefined);
    };
    calls.server.compressor?.compress(plain, algorithm).then(finish, () => finish(undefined));
  }

  private reply(lane: ServerLane, call: ServerCall, body: Payload, isCompressed: boolean): void {
    const { calls, flow } = this;
    calls.finish(call);
    const sizeBytes = bodyBytes(body);
    // Only a reply with its own stream can wait for memory.
    const mayUseLane =
      sizeBytes <= SMALL_MESSAGE_BYTES ||
      (sizeBytes <= LIMITS.laneFrameBytesMax && flow.memory.hasRoomToSend(sizeBytes));
    try {
      const isSent =
        mayUseLane && lane.reply(call.callId, calls.reportLoad(), body, isCompressed, call.replyHeaders, calls.isIdle);
      if (!isSent) new LargeReply(calls, flow, lane, call, sizeBytes).send(body, isCompressed);
    } catch (thrown) {
      this.answerError(lane, call, outputError(thrown, call));
      return;
    }
    recordEnd(call, 'succeeded', undefined, call.durationMs);
  }

  private answerError(lane: ServerLane, call: ServerCall, error: RpcError): void {
    this.calls.finish(call);
    recordEnd(call, 'failed', error, call.durationMs);
    lane.error(call.callId, this.calls.reportLoad(), error, this.calls.dialect, this.calls.isIdle, call.errorHeaders);
  }

  /** Ends a call that was cancelled or has timed out. It is answered immediately, and its handler is notified. */
  stop(lane: ServerLane, call: ServerCall, stoppable: StoppableCall, error: RpcError): void {
    // The client may use the id again as soon as the call is answered, even if the handler is still running.
    this.calls.forget(call.callId, stoppable);
    if (call.done) return;
    recordEnd(call, 'stopped', error);
    call.abort(error);
    if (!this.calls.closed) lane.error(call.callId, this.calls.reportLoad(), error, this.calls.dialect, false);
  }
}

/** A unary call whose handler has not answered yet. */
class AsyncUnaryCall implements StoppableCall, Settle {
  readonly call: ServerCall;
  readonly deadlineMs: number;
  private readonly unary: UnaryCalls;
  private readonly lane: ServerLane;

  constructor(unary: UnaryCalls, lane: ServerLane, call: ServerCall) {
    this.unary = unary;
    this.lane = lane;
    this.call = call;
    this.deadlineMs = call.deadlineMs;
  }

  stop(error: RpcError): void {
    this.unary.stop(this.lane, this.call, this, error);
  }

  resolve(value: unknown): void {
    this.unary.settle(this.lane, this.call, this, value, false);
  }

  reject(error: unknown): void {
    this.unary.settle(this.lane, this.call, this, error, true);
  }
}

/** Starts a unary call of any size: passes its request through its schema to its handler. */
export function checkAndHandle(call: ServerCall, input: unknown): unknown {
  recordStart(call);
  const checked = checkInput(call, call.host.failureLog, call.served.definition.input, input);
  if (!isPromise(checked)) return call.handle(checked);
  return checked.then((value) => {
    throwIfAbandoned(call.context);
    return call.handle(value);
  });
}

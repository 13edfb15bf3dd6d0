import { RpcError, type Settle } from '../../base/index.js';
import {
  type CompressionAlgorithm,
  compressMessage,
  messageBytes,
  readPayload,
  tooLarge,
} from '../messages/payload.js';
import { PendingAnswer } from '../pending-answer.js';
import { readCallHead } from '../wire/call-head.js';
import { type EncodedMessage, encodedBytes, encodeMessage, joinedMessage } from '../wire/message.js';
import { ServerCall } from './call.js';
import { handlerError, outputError } from './handler-error.js';
import type { CallHost, StoppableCall } from './host.js';
import type { ServerLane } from './lane.js';
import { type ServedMethod, validated } from './method-table.js';

/** Runs the unary calls that arrive on a connection's lanes and answers each exactly once. */
export class UnaryCalls {
  private readonly host: CallHost;

  constructor(host: CallHost) {
    this.host = host;
  }

  /** Handles a REQUEST frame of a lane. */
  onRequest(lane: ServerLane, flags: number, callId: number, bytes: Buffer, start: number, end: number): void {
    const { host } = this;
    const { server } = host;
    let call: ServerCall | undefined;
    let input: unknown;
    try {
      const head = readCallHead(flags, bytes, start, end);
      const served = server.methods.find(head.methodName, head.methodNumber);
      const refusal = host.refusal(served, head.methodName, lane.trafficClass);
      if (refusal !== undefined || served === undefined) throw refusal;
      if (served.definition.kind !== 'unary') {
        throw RpcError.of('KIND_MISMATCH', `${served.name} is of kind ${served.definition.kind}, not unary`);
      }
      const nowMs = server.clock.nowMs();
      const deadlineMs = head.timeoutMs === 0 ? Number.POSITIVE_INFINITY : nowMs + head.timeoutMs;
      call = new ServerCall(served, callId, deadlineMs, head.headers, host, nowMs, server.nowMs, undefined);
      const bytesMax = server.limits.messageBytesMax;
      const sizeBytes = messageBytes(flags, bytes, head.payloadStart, end);
      if (sizeBytes <= bytesMax) host.hold(call, sizeBytes);
      input = readPayload(flags, bytes, head.payloadStart, end, bytesMax);
    } catch (thrown) {
      if (call !== undefined) host.hold(call, -call.messageBytes);
      const error = RpcError.from(thrown);
      if (error.reason === 'MESSAGE_UNDECODABLE') server.counters.refusedUndecodable++;
      lane.error(callId, server.load, error, host.inProgress === 0);
      return;
    }
    this.run(lane, call, input);
  }

  private run(lane: ServerLane, call: ServerCall, input: unknown): void {
    const { definition, handler } = call.served;
    this.host.countPlace(1, call.served, lane.trafficClass);
    this.host.countHandler(1, lane.trafficClass);
    let output: unknown;
    try {
      const checked = definition.input === undefined ? input : validated(definition.input, input, 'input');
      output =
        checked instanceof Promise
          ? checked.then((value) => (call.done ? undefined : handler(value, call)))
          : handler(checked, call);
      if (definition.output !== undefined) output = checkOutput(definition.output, output);
    } catch (error) {
      this.measureQuick(lane, call);
      this.fail(lane, call, error);
      return;
    }
    if (!isThenable(output)) {
      this.measureQuick(lane, call);
      this.succeed(lane, call, output);
      return;
    }
    const stoppable = new WaitingCall(this, lane, call);
    this.host.watch(call.callId, stoppable);
    if (output instanceof PendingAnswer) {
      output.listen(stoppable);
      return;
    }
    // A thenable that is no promise may throw, or call back twice.
    (output instanceof Promise ? output : Promise.resolve(output)).then(
      (value) => stoppable.resolve(value),
      (error: unknown) => stoppable.reject(error),
    );
  }

  /** Sends the answer of a handler that did not answer at once. */
  answered(lane: ServerLane, call: ServerCall, stoppable: StoppableCall, value: unknown): void {
    this.host.forget(call.callId, stoppable);
    this.record(lane, call, this.host.server.clock.nowMs() - call.startedMs);
    this.succeed(lane, call, value);
  }

  failed(lane: ServerLane, call: ServerCall, stoppable: StoppableCall, error: unknown): void {
    this.host.forget(call.callId, stoppable);
    this.record(lane, call, this.host.server.clock.nowMs() - call.startedMs);
    this.fail(lane, call, error);
  }

  /** Records the time of a handler that has answered at once. */
  private measureQuick(lane: ServerLane, call: ServerCall): void {
    this.record(lane, call, call.served.timer.durationMs(call.startedMs, this.host.server.clock));
  }

  private record({ trafficClass }: ServerLane, call: ServerCall, durationMs: number): void {
    call.durationMs = durationMs;
    this.host.server.handlerLatency[trafficClass].record(durationMs);
  }

  private succeed(lane: ServerLane, call: ServerCall, output: unknown): void {
    const { host } = this;
    if (call.done || host.closed) {
      this.finish(lane, call);
      return;
    }
    let body: EncodedMessage | Buffer;
    let isCompressed = false;
    try {
      const encoded = encodeMessage(output, 'output', host.readsCollections);
      const size = encodedBytes(encoded);
      const bytesMax = host.messageBytesMax;
      if (size > bytesMax) throw tooLarge(size, bytesMax);
      const policy = host.compression(call.served);
      body = encoded;
      if (policy !== undefined && size > policy.aboveBytes) {
        if (host.server.compressor?.accepts(size)) {
          this.succeedLater(lane, call, encoded, policy.algorithm);
          return;
        }
        const packed = compressMessage(encoded, policy.algorithm);
        isCompressed = packed !== undefined;
        body = packed ?? encoded;
      }
    } catch (thrown) {
      this.finish(lane, call);
      this.answerError(lane, call, outputError(thrown));
      return;
    }
    this.reply(lane, call, body, isCompressed);
  }

  /** Compresses a long reply in the background. Until it is sent, the call is in progress and can be stopped. */
  private succeedLater(
    lane: ServerLane,
    call: ServerCall,
    encoded: EncodedMessage,
    algorithm: CompressionAlgorithm,
  ): void {
    const { host } = this;
    const { peerCalls } = host;
    const plain = encoded.tail === undefined ? Buffer.from(joinedMessage(encoded)) : joinedMessage(encoded);
    const waiting = new WaitingCall(this, lane, call);
    host.watch(call.callId, waiting);
    peerCalls.compressedBytes += plain.length;
    const finish = (packed: Buffer | undefined): void => {
      peerCalls.compressedBytes -= plain.length;
      host.forget(call.callId, waiting);
      if (call.done || host.closed) this.finish(lane, call);
      else this.reply(lane, call, packed ?? plain, packed !== undefined);
    };
    host.server.compressor?.compress(plain, algorithm).then(finish, () => finish(undefined));
  }

  private reply(lane: ServerLane, call: ServerCall, body: EncodedMessage | Buffer, isCompressed: boolean): void {
    const { host } = this;
    this.finish(lane, call);
    try {
      const isLast = host.inProgress === 0;
      lane.reply(call.callId, host.server.load, body, isCompressed, call.replyHeaders, isLast);
    } catch (thrown) {
      this.answerError(lane, call, outputError(thrown));
      return;
    }
    call.done = true;
    host.server.counters.callsSucceeded++;
    call.served.calls.succeeded(lane.trafficClass, call.durationMs);
  }

  /** Counts the call as ended. */
  private finish(lane: ServerLane, call: ServerCall): void {
    if (call.messageBytes > 0) this.host.hold(call, -call.messageBytes);
    this.host.countPlace(-1, call.served, lane.trafficClass);
    this.host.countHandler(-1, lane.trafficClass);
  }

  private fail(lane: ServerLane, call: ServerCall, thrown: unknown): void {
    this.finish(lane, call);
    if (call.done || this.host.closed) return;
    this.answerError(lane, call, handlerError(thrown, call.method, this.host.server.logger));
  }

  private answerError(lane: ServerLane, call: ServerCall, error: RpcError): void {
    call.done = true;
    this.host.server.countFailure(lane.trafficClass);
    call.served.calls.failed(lane.trafficClass, error, call.durationMs);
    this.host.reportForbidden(call.method, error);
    lane.error(call.callId, this.host.server.load, error, this.host.inProgress === 0);
  }

  /** Ends a call that was cancelled or whose time is over. It is answered at once, and its handler is told. */
  stop(lane: ServerLane, call: ServerCall, stoppable: StoppableCall, error: RpcError): void {
    // The client may use the id again as soon as the call is answered, even if the handler is still running.
    this.host.forget(call.callId, stoppable);
    if (call.done) return;
    call.abort(error);
    this.host.server.counters.callsCancelled++;
    call.served.calls.failed(lane.trafficClass, error, this.host.server.clock.nowMs() - call.startedMs);
    if (!this.host.closed) lane.error(call.callId, this.host.server.load, error, false);
  }
}

/** A unary call whose handler has not answered yet. */
class WaitingCall implements StoppableCall, Settle {
  readonly deadlineMs: number;
  private readonly calls: UnaryCalls;
  private readonly lane: ServerLane;
  private readonly call: ServerCall;

  constructor(calls: UnaryCalls, lane: ServerLane, call: ServerCall) {
    this.calls = calls;
    this.lane = lane;
    this.call = call;
    this.deadlineMs = call.deadlineMs;
  }

  stop(error: RpcError): void {
    this.calls.stop(this.lane, this.call, this, error);
  }

  resolve(value: unknown): void {
    this.calls.answered(this.lane, this.call, this, value);
  }

  reject(error: unknown): void {
    this.calls.failed(this.lane, this.call, this, error);
  }
}

function isThenable(value: unknown): value is PromiseLike<unknown> {
  return typeof value === 'object' && value !== null && typeof (value as { then?: unknown }).then === 'function';
}

function checkOutput(schema: NonNullable<ServedMethod['definition']['output']>, output: unknown): unknown {
  return isThenable(output)
    ? output.then((value) => validated(schema, value, 'output'))
    : validated(schema, output, 'output');
}

import { CLOSE_CODES, type RpcError } from '../../base/index.js';
import type { Stream } from '../../transport/index.js';
import type { FlowControl } from '../messages/flow/flow-control.js';
import type { OutgoingMessage, SendQueue } from '../messages/flow/send-queue.js';
import { StreamSender } from '../messages/flow/stream-sender.js';
import { type Payload, PayloadCopy } from '../messages/payload.js';
import type { StoppableCall } from './call-stopper.js';
import type { ConnectionCalls } from './connection-calls.js';
import { outputError } from './handler-error.js';
import type { ServerLane } from './lane.js';
import type { ServerCall } from './server-call.js';

/**
 * The reply to a call on a lane that gets a unidirectional stream. It waits for room, and is dropped if its caller gives up
 * before it has been sent. An error on the lane then answers the call instead.
 */
export class LargeReply implements OutgoingMessage, StoppableCall {
  readonly method: string;
  readonly sizeBytes: number;
  readonly call: ServerCall;
  readonly deadlineMs: number;
  readonly timeoutMs: number;
  private readonly calls: ConnectionCalls;
  private readonly flow: FlowControl;
  private readonly queue: SendQueue;
  private readonly lane: ServerLane;
  private stream: Stream | undefined;
  /** Set while the reply waits. */
  private freeCopy: (() => void) | undefined;
  private hasEnded = false;

  constructor(calls: ConnectionCalls, flow: FlowControl, lane: ServerLane, call: ServerCall, sizeBytes: number) {
    this.method = call.method;
    this.sizeBytes = sizeBytes;
    this.deadlineMs = call.deadlineMs;
    this.timeoutMs = call.deadlineMs - flow.clock.nowMs();
    this.calls = calls;
    this.flow = flow;
    this.queue = flow.queueFor('bulk');
    this.lane = lane;
    this.call = call;
  }

  /** @throws RpcError `OVERLOADED` if there is no memory for the reply, or as {@link ServerLane.openReply} */
  send(payload: Payload, isCompressed: boolean): void {
    const { memory } = this.flow;
    if (this.queue.admits(this)) this.write(payload, isCompressed);
    else {
      if (memory.canEverSend(this.sizeBytes)) this.freeCopy = memory.reserveCopy(this.sizeBytes);
      if (this.freeCopy === undefined) throw memory.reject('unsent replies', { maybeExecuted: true });
      const copy = new PayloadCopy(payload);
      this.queue.add(this, () => this.writeQueued(copy, isCompressed));
    }
    if (!this.hasEnded) this.calls.watch(this.call.callId, this);
  }

  stop(error: RpcError): void {
    if (this.hasEnded) return;
    this.end();
    if (this.stream === undefined) {
      this.queue.remove(this);
      this.queue.onAbandoned(this);
    } else this.stream.reset(CLOSE_CODES.CANCELLED);
    const { dialect, closed } = this.calls;
    if (!closed) this.lane.error(this.call.callId, this.calls.reportLoad(), error.asMaybeExecuted(), dialect, false);
  }

  private writeQueued(copy: PayloadCopy, isCompressed: boolean): void {
    this.releaseCopy();
    try {
      this.write(copy.payload, isCompressed);
    } catch (error) {
      this.stop(outputError(error, this.call));
    }
    copy.release();
  }

  private write(payload: Payload, isCompressed: boolean): void {
    const { callId, replyHeaders } = this.call;
    const stream = this.lane.openReply(callId, this.calls.reportLoad(), payload, isCompressed, replyHeaders);
    this.stream = stream;
    const sender = new StreamSender(stream, () => {
      if (stream.out.length === 0) this.end();
    });
    sender.onWritten(this.queue, this, 0);
    stream.end();
    // A custom transport does not report when the reply has been sent.
    if (stream.observeSending === undefined) this.end();
  }

  private end(): void {
    this.hasEnded = true;
    this.releaseCopy();
    this.calls.forget(this.call.callId, this);
  }

  private releaseCopy(): void {
    this.freeCopy?.();
    this.freeCopy = undefined;
  }
}

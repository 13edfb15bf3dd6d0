import { CLOSE_CODES, LIMITS, patientTimer, type RpcError, type Timer } from '../../../base/index.js';
import type { Stream } from '../../../transport/index.js';
import { beginFrame, endFrame, FRAME } from '../../wire/frame.js';
import type { ServerCall } from '../call.js';
import type { CallHost, StoppableCall } from '../host.js';
import type { ServerLane } from '../lane.js';
import { noReplyStream, openReplyStream } from './reply-stream.js';

/**
 * A long reply that waits for its caller to fetch it. It is kept until the caller cancels the call, which it also does when it
 * has the reply. So the reply can still be sent on the connection of the call when the bulk connection fails halfway.
 */
export class HeldReply implements StoppableCall {
  readonly deadlineMs: number;
  readonly sizeBytes: number;
  readonly token: Buffer;
  readonly fingerprint: string;
  private readonly host: CallHost;
  private readonly lane: ServerLane;
  private readonly callId: number;
  /** The whole REPLY frame; `undefined` after its release. */
  private frame: Buffer | undefined;
  private timer: Timer;
  /** The stream that fetches the reply, until it has got all bytes. */
  private stream: Stream | undefined;
  private writtenBytes = 0;

  /** The memory of `frame` must have been reserved. */
  constructor(host: CallHost, lane: ServerLane, { callId, deadlineMs }: ServerCall, frame: Buffer) {
    const { heldReplies, clock } = host.server;
    this.host = host;
    this.lane = lane;
    this.callId = callId;
    this.deadlineMs = deadlineMs;
    this.frame = frame;
    this.sizeBytes = frame.length;
    this.token = heldReplies.newToken();
    this.fingerprint = host.peerCalls.fingerprint;
    this.timer = patientTimer(clock, LIMITS.heldReplyMsMax, () => this.sendHere());
  }

  /** Tells the caller how to fetch the reply. */
  announce(): void {
    const { host, lane, callId } = this;
    host.server.heldReplies.add(this);
    host.watch(callId, this);
    const mark = beginFrame(lane.out, FRAME.HELD, 0, callId);
    lane.out.append(this.token);
    endFrame(lane.out, mark);
    lane.flush(true);
  }

  /** Begins to send the reply on a stream that has asked for it. */
  sendOn(stream: Stream): void {
    this.timer.cancel();
    this.timer = patientTimer(this.host.server.clock, LIMITS.messageMsMax, () => this.sendHere());
    this.stream = stream;
    this.writeMore();
  }

  /** Writes as much as a stream should buffer, so that the reply does not take its memory twice. */
  writeMore(): void {
    const { stream, frame } = this;
    if (stream === undefined || frame === undefined) return;
    const end = Math.min(frame.length, this.writtenBytes + LIMITS.streamBufferHighWaterBytes + 1 - stream.out.length);
    stream.out.append(frame.subarray(this.writtenBytes, end));
    this.writtenBytes = end;
    if (end < frame.length) {
      stream.flush();
      return;
    }
    this.stream = undefined;
    stream.end();
  }

  /** Sends the reply on the connection of the call. */
  sendHere(): void {
    const frame = this.release();
    if (frame === undefined || this.host.closed) return;
    const stream = openReplyStream(this.host.connection);
    if (stream === undefined) {
      this.lane.error(this.callId, this.host.server.load, noReplyStream(), false);
      return;
    }
    stream.out.append(frame);
    stream.end();
  }

  stop(error: RpcError): void {
    if (this.release() === undefined || this.host.closed) return;
    this.lane.error(this.callId, this.host.server.load, error.asMaybeExecuted(), false);
  }

  /** Returns the frame, unless it was released before. */
  private release(): Buffer | undefined {
    const { frame, host } = this;
    if (frame === undefined) return undefined;
    this.frame = undefined;
    this.timer.cancel();
    host.forget(this.callId, this);
    host.server.heldReplies.remove(this);
    host.server.heldReplies.free(host, frame.length);
    this.stream?.reset(CLOSE_CODES.CANCELLED);
    this.stream = undefined;
    return frame;
  }
}

import { CLOSE_CODES } from '../../base/index.js';
import type { Stream } from '../../transport/index.js';
import type { ConnectionMemory } from '../messages/flow/connection-memory.js';
import type { FlowControl } from '../messages/flow/flow-control.js';
import { ReceiveWindow } from '../messages/flow/receive-window.js';
import { messageBytes, readPayload } from '../messages/payload.js';
import { MessageQueue } from '../messages/queue.js';
import type { ConnectionCalls, ServerCall } from './connection-calls.js';

/**
 * The messages that a handler reads, and their memory. The next few count against the caller's quota for requests. Those behind
 * them count as buffers of the connection, so that a slow handler leaves that quota to the caller's other calls.
 */
export class StreamInput {
  readonly queue: MessageQueue;
  readonly window: ReceiveWindow;
  /** Whether the handler has finished, or will not start. */
  isReleased = false;
  private readonly calls: ConnectionCalls;
  private readonly call: ServerCall;
  private readonly memory: ConnectionMemory;
  private bufferedBytes = 0;

  constructor(calls: ConnectionCalls, call: ServerCall, flow: FlowControl, stream: Stream) {
    this.calls = calls;
    this.call = call;
    this.memory = flow.memory;
    this.window = new ReceiveWindow(flow.windows, stream, call.callId, (error) => this.queue.evict(error));
    this.queue = new MessageQueue(
      this.window,
      () => stream.stop(CLOSE_CODES.CANCELLED),
      (bytes) => this.free(bytes),
    );
  }

  /** @throws RpcError as {@link ConnectionCalls.readMessage} */
  decode(flags: number, bytes: Buffer, start: number, end: number): unknown {
    const { calls, memory } = this;
    const sizeBytes = messageBytes(flags, bytes, start, end);
    const isBuffered = this.window.isBacklogged && !memory.isPeerUncontrolled && memory.hasRoomToReceive(sizeBytes);
    if (!isBuffered) return calls.readMessage(this.call, flags, bytes, start, end);
    const message = readPayload(flags, bytes, start, end, calls.server.limits.messageBytesMax);
    this.countBuffered(sizeBytes);
    return message;
  }

  release(): void {
    this.isReleased = true;
    this.window.release();
    this.countBuffered(-this.bufferedBytes);
  }

  /** Buffers are freed first, because a later message takes the place of the one that was read. */
  private free(bytes: number): void {
    const bufferedBytes = Math.min(bytes, this.bufferedBytes);
    if (bufferedBytes > 0) this.countBuffered(-bufferedBytes);
    if (this.call.hasSlot) this.calls.hold(this.call, bufferedBytes - bytes);
  }

  private countBuffered(bytes: number): void {
    this.bufferedBytes += bytes;
    this.memory.countReceived(bytes);
  }
}

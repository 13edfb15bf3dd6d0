import { CLOSE_CODES, type RpcError } from '../../base/index.js';
import type { Stream } from '../../transport/index.js';
import type { FlowControl } from '../messages/flow/flow-control.js';
import { ReceiveWindow } from '../messages/flow/receive-window.js';
import { stalestOf } from '../messages/flow/receive-windows.js';
import { COUNTED_BYTES } from '../messages/heap-claim.js';
import { messageBytes, readPayload } from '../messages/payload.js';
import { MessageQueue } from '../messages/queue.js';
import type { ConnectionCalls } from './connection-calls.js';
import type { ServerCall } from './server-call.js';

/**
 * The messages that a handler reads, and their memory. They use the node's memory for waiting messages, so that paused handlers
 * leave the quota for requests to the caller's other calls.
 */
export class StreamInput {
  readonly queue: MessageQueue;
  readonly window: ReceiveWindow;
  /** Whether the handler has finished, or will not start. */
  isReleased = false;
  private readonly calls: ConnectionCalls;
  private readonly call: ServerCall;
  private readonly flow: FlowControl;
  /** The size of the messages that do not count against the quota for requests. */
  private waitingBytes = 0;

  /** @param reject answers the call with an error */
  constructor(
    calls: ConnectionCalls,
    call: ServerCall,
    flow: FlowControl,
    stream: Stream,
    reject: (error: RpcError) => void,
  ) {
    this.calls = calls;
    this.call = call;
    this.flow = flow;
    this.window = new ReceiveWindow(flow.windows, stream, call.callId, (error) => {
      calls.server.counters.refusedOverload++;
      reject(error);
      this.queue.evictUnread(error);
    });
    this.window.reportsProgress = call.served.definition.kind === 'clientStream';
    this.queue = new MessageQueue(
      this.window,
      () => stream.stop(CLOSE_CODES.CANCELLED),
      (bytes) => this.free(bytes),
    );
    this.queue.heap = calls.heapOf(call);
    calls.peerCalls.inputs.add(this);
  }

  /** Whether discarding the unread messages would free any of the certificate's memory for inputs. */
  get isEvictable(): boolean {
    return Math.min(this.queue.unreadBytes, this.waitingBytes) >= COUNTED_BYTES;
  }

  /** @throws RpcError as {@link ConnectionCalls.readMessage} */
  decode(flags: number, bytes: Buffer, start: number, end: number): unknown {
    const { memory } = this.flow;
    const { requestMemory, limits } = this.calls.server;
    const sizeBytes = messageBytes(flags, bytes, start, end);
    // An application's own `requestMemory` gets to limit the messages that a handler reads next.
    const mayWait = !memory.isPeerUncontrolled && (memory.isBudget(requestMemory) || this.window.isBacklogged);
    if (mayWait && sizeBytes <= limits.messageBytesMax && this.makeRoom(sizeBytes)) {
      return readPayload(flags, bytes, start, end, limits.messageBytesMax);
    }
    return this.calls.readMessage(this.call, flags, bytes, start, end);
  }

  /** Passes a message to the handler. @throws RpcError `OVERLOADED` if the heap is full */
  push(message: unknown, sizeBytes: number, wireBytes: number, heapBytes: number): void {
    // Flotilla's own handlers collect no messages, and their streams should outlast a full heap.
    if (!this.call.served.isInternal) this.queue.heap?.receive(heapBytes);
    this.queue.push(message, sizeBytes, wireBytes, heapBytes);
  }

  release(): void {
    this.isReleased = true;
    this.calls.peerCalls.inputs.delete(this);
    this.window.release();
    this.reserve(-this.waitingBytes);
  }

  /**
   * Reserves memory, at the cost of the certificate's paused streams. Returns false if other certificates have used it up.
   *
   * @throws RpcError `OVERLOADED` if this stream has been unread for longest, or the handlers themselves hold all messages
   */
  private makeRoom(bytes: number): boolean {
    const { memory } = this.flow;
    const { retryAfterMs } = this.calls.server.limits;
    while (!this.reserve(bytes)) {
      if (memory.inputBytes < memory.bytesMax / 8) return false;
      const evictable = [...this.calls.peerCalls.inputs].filter((input) => input.isEvictable);
      const stalest = stalestOf(evictable.map((input) => input.window)) ?? this.window;
      const error = memory.reject('the messages of slow readers', { retryAfterMs });
      stalest.evict(error);
      if (stalest === this.window) throw error;
    }
    return true;
  }

  private free(bytes: number): void {
    const waitingBytes = Math.min(bytes, this.waitingBytes);
    this.reserve(-waitingBytes);
    if (this.call.hasSlot) this.calls.hold(this.call, waitingBytes - bytes);
  }

  private reserve(bytes: number): boolean {
    const units =
      Math.floor((this.waitingBytes + bytes) / COUNTED_BYTES) - Math.floor(this.waitingBytes / COUNTED_BYTES);
    if (units !== 0 && !this.flow.memory.reserveInput(units * COUNTED_BYTES)) return false;
    this.waitingBytes += bytes;
    return true;
  }
}

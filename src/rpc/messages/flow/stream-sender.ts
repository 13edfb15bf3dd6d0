import { LIMITS } from '../../../base/index.js';
import type { SendObserver, Stream } from '../../../transport/index.js';
import type { OutgoingMessage, SendQueue } from './send-queue.js';

/** Reports the unsent bytes of one stream to a {@link SendQueue}, and tells its producer when there are too many. */
export class StreamSender implements SendObserver {
  private readonly stream: Stream;
  private readonly onLowWater: () => void;
  /** Set while the stream has unsent bytes. */
  private queue: SendQueue | undefined;
  /** The latest large message that is not sent yet, and the unsent bytes up to its end. */
  private message: OutgoingMessage | undefined;
  private messageEndBytes = 0;
  /** What compression has saved since the buffer was empty. It counts as unsent, because the receiver needs that memory. */
  private savedBytes = 0;

  /** @param onLowWater called within the transport, whenever bytes have left the buffer and few remain */
  constructor(stream: Stream, onLowWater: () => void) {
    this.stream = stream;
    this.onLowWater = onLowWater;
    stream.observeSending?.(this);
  }

  get isAboveHighWater(): boolean {
    return this.stream.out.length + this.savedBytes > this.highWaterBytes;
  }

  /**
   * Call it after a message has been appended to the stream's buffer, and before that is flushed.
   *
   * @param message `undefined` for a small one
   */
  onWritten(queue: SendQueue, message: OutgoingMessage | undefined, savedBytes: number): void {
    if (this.stream.observeSending === undefined) return;
    if (queue !== this.queue) {
      this.leaveQueue();
      this.queue = queue;
      queue.bufferingStreams += 1;
    }
    this.savedBytes += savedBytes;
    if (message === undefined) return;
    this.endMessage();
    this.message = message;
    this.messageEndBytes = this.stream.out.length;
    queue.setUnsent(message, this.messageEndBytes + this.savedBytes);
  }

  onSent(bytes: number): void {
    const { length } = this.stream.out;
    this.messageEndBytes -= bytes;
    if (length === 0) this.leaveQueue();
    else if (this.messageEndBytes <= 0) this.endMessage();
    else if (this.message !== undefined) this.queue?.setUnsent(this.message, this.messageEndBytes + this.savedBytes);
    if (length + this.savedBytes <= this.highWaterBytes * LOW_WATER_SHARE) this.onLowWater();
  }

  onDiscarded(): void {
    const { queue, message } = this;
    this.leaveQueue();
    if (message !== undefined) queue?.onAbandoned(message);
    this.onLowWater();
  }

  private get highWaterBytes(): number {
    return this.queue?.highWaterBytes ?? LIMITS.streamBufferHighWaterBytes;
  }

  private endMessage(): void {
    if (this.message !== undefined) this.queue?.setUnsent(this.message, 0);
    this.message = undefined;
  }

  private leaveQueue(): void {
    if (this.queue === undefined) return;
    this.endMessage();
    this.queue.bufferingStreams -= 1;
    this.queue = undefined;
    this.savedBytes = 0;
  }
}

const LOW_WATER_SHARE = LIMITS.streamBufferLowWaterBytes / LIMITS.streamBufferHighWaterBytes;

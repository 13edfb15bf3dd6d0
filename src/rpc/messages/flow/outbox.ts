import { Denque, RpcError } from '../../../base/index.js';
import type { OutgoingMessage, SendQueue } from './send-queue.js';

/**
 * The messages of one stream that have been produced but not written. The oldest one waits for credit, and then for its turn in
 * the send queue. An outbox is used until it is empty for the first time.
 */
export class Outbox {
  /** Resolves when all messages have been written or dropped. */
  readonly written = Promise.withResolvers<void>();
  private readonly stream: OutboxStream;
  private readonly entries = new Denque<OutboxEntry>();
  /** Set while the oldest message is in a send queue. */
  private queue: SendQueue | undefined;
  private isScheduled = false;

  constructor(stream: OutboxStream) {
    this.stream = stream;
  }

  get isEmpty(): boolean {
    return this.entries.length === 0;
  }

  /** The size of the message that waits for nothing but its turn. */
  get queuedBytes(): number {
    return this.queue === undefined ? 0 : (this.entries.peekFront()?.message.sizeBytes ?? 0);
  }

  push(entry: OutboxEntry): void {
    this.entries.push(entry);
    this.advance();
  }

  /** Writes what has become writable, once the transport's current callback has returned. */
  schedule(): void {
    if (this.isScheduled || this.queue !== undefined || !this.stream.isWritable()) return;
    this.isScheduled = true;
    void Promise.resolve().then(() => {
      this.isScheduled = false;
      this.advance();
      this.stream.onProgress();
    });
  }

  /** Drops all messages. */
  close(): void {
    const oldest = this.entries.peekFront();
    if (oldest !== undefined) {
      this.queue?.remove(oldest.message);
      this.queue?.onAbandoned(oldest.message);
    }
    this.queue = undefined;
    while (!this.isEmpty) this.entries.shift()?.free();
    this.written.resolve();
  }

  private advance(): void {
    while (this.queue === undefined && this.stream.isWritable()) {
      const message = this.entries.peekFront()?.message;
      if (message === undefined) return;
      const queue = this.stream.sendQueue();
      if (queue.admits(message)) this.writeOldest(queue);
      else {
        this.queue = queue;
        queue.add(message, () => this.onTurn(queue));
      }
    }
  }

  private onTurn(queue: SendQueue): void {
    this.queue = undefined;
    if (!this.stream.isWindowClosed()) this.writeOldest(queue);
    this.advance();
    this.stream.onProgress();
  }

  private writeOldest(queue: SendQueue): void {
    const entry = this.entries.shift();
    entry?.free();
    try {
      entry?.write(queue);
    } catch (error) {
      this.written.reject(RpcError.from(error).asMaybeExecuted());
    }
    if (this.isEmpty) this.written.resolve();
  }
}

export interface OutboxEntry {
  readonly message: OutgoingMessage;
  /** Appends the message to the stream. */
  write(queue: SendQueue): void;
  /** Ends the reservation of its memory. */
  free(): void;
}

interface OutboxStream {
  /** Whether the stream has credit, and room in its buffer. */
  isWritable(): boolean;
  /** Whether a server that is short of memory accepts no message, not even one that had credit when it was queued. */
  isWindowClosed(): boolean;
  /** The queue of the stream's current traffic class. */
  sendQueue(): SendQueue;
  /** Called when messages may have been written. */
  onProgress(): void;
}

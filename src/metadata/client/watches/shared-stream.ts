import { RpcError } from '../../../base/index.js';
import type { MetadataWatchRequest } from '../../backend.js';
import { encodeWatchRequests, type SharedWatchRequest, type WatchDelivery } from '../../protocol/shared-watch-codec.js';
import type { WatchMessage } from '../../protocol/watch-codec.js';
import { eventBytesOf } from '../../protocol/watch-event.js';

export interface SharedStreamOptions {
  /** Makes the call. The result ends only with an error, unless `signal` is aborted. */
  call(requests: AsyncIterable<Uint8Array>, signal: AbortSignal): AsyncIterable<readonly WatchDelivery[]>;
  /** The director has rejected or ended one watch. The others continue. */
  onWatchFailed(error: RpcError): void;
  /** Called once, when the call has failed or its last watch has ended. No watch may be added then. */
  onEnd(): void;
}

/**
 * The client side of a stream that multiplexes all its watches on one director. The stream is always read, and each
 * watch has a queue for its reader. Credit-based flow control per watch keeps the queues short, so a slow reader blocks
 * no other.
 */
export class SharedStream {
  private readonly options: SharedStreamOptions;
  /** The watches that have been or will be registered with the director. */
  private readonly inboxes = new Map<number, WatchInbox>();
  private readonly ended = new AbortController();
  private readonly unsent: SharedWatchRequest[] = [];
  private resumeSending: (() => void) | undefined;
  private lastId = 0;

  constructor(options: SharedStreamOptions) {
    this.options = options;
  }

  /** Yields the messages of a watch. Start iterating immediately; that starts the watch. */
  async *watch(request: MetadataWatchRequest, signal: AbortSignal): AsyncGenerator<WatchMessage, void, undefined> {
    const id = ++this.lastId;
    const inbox = new WatchInbox();
    const cancel = (): void => {
      if (this.remove(id)) this.send({ type: 'cancel', id });
      inbox.wake();
    };
    this.inboxes.set(id, inbox);
    this.send({ type: 'start', id, creditBytes: CREDIT_BYTES, ...request });
    if (id === 1) void this.receive();
    signal.addEventListener('abort', cancel);
    try {
      for (let takenBytes = 0; !signal.aborted;) {
        const message = inbox.shift();
        if (message === undefined) {
          await inbox.arrival();
          continue;
        }
        if (message.type === 'failed') throw message.error;
        if (message.type === 'events') takenBytes += eventBytesOf(message.events);
        if (takenBytes >= CREDIT_BYTES / 2) {
          this.send({ type: 'credit', id, creditBytes: takenBytes });
          takenBytes = 0;
        }
        yield message;
        if (message.type === 'compacted') return;
      }
    } finally {
      signal.removeEventListener('abort', cancel);
      cancel();
    }
  }

  private async receive(): Promise<void> {
    try {
      for await (const deliveries of this.options.call(this.requests(), this.ended.signal)) {
        for (const delivery of deliveries) this.deliver(delivery);
      }
    } catch (error) {
      const failed = { type: 'failed', error: RpcError.from(error) } as const;
      for (const [id, inbox] of this.inboxes) {
        inbox.push(failed);
        this.remove(id);
      }
    }
  }

  private deliver({ ids, message }: WatchDelivery): void {
    if (message.type === 'failed') this.options.onWatchFailed(message.error);
    for (const id of ids) {
      // A cancelled watch may still receive messages that were in flight.
      this.inboxes.get(id)?.push(message);
      if (message.type === 'failed' || message.type === 'compacted') this.remove(id);
    }
  }

  /** Returns whether the watch was there. The call ends with the last one. */
  private remove(id: number): boolean {
    if (!this.inboxes.delete(id)) return false;
    if (this.inboxes.size > 0) return true;
    this.options.onEnd();
    this.ended.abort();
    this.resumeSending?.();
    return true;
  }

  private send(request: SharedWatchRequest): void {
    if (this.ended.signal.aborted) return;
    this.unsent.push(request);
    this.resumeSending?.();
    this.resumeSending = undefined;
  }

  /** Requests issued together share a message. */
  private async *requests(): AsyncGenerator<Uint8Array, void, undefined> {
    while (!this.ended.signal.aborted) {
      if (this.unsent.length > 0) yield* encodeWatchRequests(this.unsent.splice(0));
      else {
        await new Promise<void>((resolve) => {
          this.resumeSending = resolve;
        });
      }
    }
  }
}

/** The messages of one watch that its reader has not consumed yet. */
class WatchInbox {
  private readonly messages: WatchDelivery['message'][] = [];
  private resume: (() => void) | undefined;

  push(message: WatchDelivery['message']): void {
    const last = this.messages.at(-1);
    // Messages without events consume no credit, so they must not pile up. The next one has a revision that is at least
    // as new.
    if (message.type === 'events' && last?.type === 'events' && last.events.length === 0) this.messages.pop();
    this.messages.push(message);
    this.wake();
  }

  shift(): WatchDelivery['message'] | undefined {
    return this.messages.shift();
  }

  /** Resolves with the next `push` or `wake`. */
  arrival(): Promise<void> {
    return new Promise((resolve) => {
      this.resume = resolve;
    });
  }

  wake(): void {
    this.resume?.();
    this.resume = undefined;
  }
}

/** Flow-control window of a watch, as counted by `eventBytesOf`. The last message may exceed it. */
const CREDIT_BYTES = 256 * 1024;

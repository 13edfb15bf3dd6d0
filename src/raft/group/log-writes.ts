import { Denque, type FlotillaError } from '../../base/index.js';
import type { AfterPersist, Persist } from '../core/effects.js';
import type { MessageAfterPersist } from '../core/message.js';
import type { HardState, LogIndex } from '../log-entry.js';
import type { LogStore } from '../log-store.js';
import type { GroupHost } from './parts.js';

/**
 * Passes writes to the log store, tells the core when they are durable, and holds back the messages that must wait for
 * that.
 *
 * With `memFirst`, a write counts as durable immediately if it contains only entries and a commit index. A write with a
 * new term, a vote or a snapshot always waits for the disk. Writes are reported as durable in order, so later ones wait
 * for it too.
 */
export class LogWrites {
  /** The last entry on this node's disk. */
  durableIndex: LogIndex;
  private readonly host: GroupHost;
  private readonly store: LogStore;
  /** Sends a message that no longer has to wait. */
  private readonly release: (message: MessageAfterPersist) => void;
  private readonly waiting = new Denque<AfterPersist>();
  /** Writes that are collected for the store, with `memFirst` and the flush policy `batch`. */
  private unflushed: Persist[] = [];
  private unflushedEntries = 0;
  private flushDueMs = Number.POSITIVE_INFINITY;
  /** The sequence number of the last write that the core issued. */
  private issued = 0;
  /** The sequence number of the last write that is on the disk. */
  private finished = 0;
  /** The sequence number of the last write reported to the core as durable. */
  private acknowledged = 0;
  /** The sequence number of the last write that must reach the disk before it is reported as durable. */
  private strict = 0;
  /** The hard state of the last write that had one. */
  private state: HardState | undefined;
  private readonly isMemFirst: boolean;

  constructor(
    host: GroupHost,
    store: LogStore,
    durable: { readonly index: LogIndex; readonly hardState: HardState | undefined },
    release: (message: MessageAfterPersist) => void,
  ) {
    this.host = host;
    this.store = store;
    this.release = release;
    this.durableIndex = durable.index;
    this.state = durable.hardState;
    this.isMemFirst = host.options.persistence === 'memFirst';
  }

  /** The time at which `flush` should be called. */
  get dueMs(): number {
    return this.flushDueMs;
  }

  /** Writes to the store, or collects the write for the next `flush`. */
  persist(write: Persist): void {
    this.issued = write.sequence;
    const isStrict = !this.isMemFirst || this.needsDurability(write);
    if (isStrict) this.strict = write.sequence;
    if (write.hardState !== undefined) this.state = write.hardState;
    this.unflushed.push(write);
    this.unflushedEntries += write.entries.length;
    const { flush } = this.host.options;
    if (isStrict || flush.type === 'immediate' || this.unflushedEntries >= flush.threshold) this.flush();
    else if (this.flushDueMs === Number.POSITIVE_INFINITY) this.flushDueMs = this.host.nowMs() + flush.intervalMs;
  }

  /** Passes all collected writes to the store. */
  flush(): void {
    this.flushDueMs = Number.POSITIVE_INFINITY;
    this.unflushedEntries = 0;
    for (const write of this.unflushed) this.write(write);
    this.unflushed.length = 0;
  }

  /** Sends the messages as soon as the writes before them are durable. */
  hold(messages: AfterPersist): void {
    if (messages.messages.length === 0) return;
    if (messages.sequence > this.acknowledged || this.waiting.length > 0) this.waiting.push(messages);
    else this.releaseAll(messages);
  }

  /**
   * Tells the core which writes are durable now, and sends the messages that waited for them. Returns false if no
   * further write has become durable.
   */
  acknowledge(nowMs: number): boolean {
    const counted = this.isMemFirst && this.finished >= this.strict ? this.issued : this.finished;
    if (counted <= this.acknowledged) return false;
    this.acknowledged = counted;
    this.host.core.persisted(counted, nowMs);
    for (
      let next = this.waiting.peekFront();
      next !== undefined && next.sequence <= counted;
      next = this.waiting.peekFront()
    ) {
      this.waiting.shift();
      this.releaseAll(next);
    }
    return true;
  }

  /** Whether the write has a vote, a term or a snapshot, on which the member's messages rely. */
  private needsDurability({ snapshot, hardState }: Persist): boolean {
    if (snapshot !== undefined) return true;
    return hardState !== undefined && (hardState.term !== this.state?.term || hardState.vote !== this.state?.vote);
  }

  private write(write: Persist): void {
    const { host } = this;
    const startedMs = host.nowMs();
    const done = (error: FlotillaError | undefined) => {
      if (error === undefined) host.durations.write.record(host.nowMs() - startedMs);
      this.written(write, error);
    };
    if (this.store.write !== undefined) this.store.write(write, done);
    else this.store.append(write).then(() => done(undefined), done);
  }

  private written({ sequence, entries, snapshot }: Persist, error: FlotillaError | undefined): void {
    if (error !== undefined) {
      this.host.fail(error);
      return;
    }
    this.finished = sequence;
    this.durableIndex = entries.at(-1)?.index ?? snapshot?.index ?? this.durableIndex;
    this.host.wake();
  }

  private releaseAll({ messages }: AfterPersist): void {
    for (const message of messages) this.release(message);
  }
}

import type { FlotillaError } from '../base/index.js';
import type { HardState, LogBatch, LogEntry, LogIndex, LogStore, StoredLog } from '../raft/index.js';
import { queueMicrotask } from '../system/index.js';

/**
 * A log for directors without a data directory. It is lost when the process exits. The director must then join again as
 * a new member, because it no longer knows for whom it voted and which entries it acknowledged.
 *
 * Within the process, the log can be closed and opened again.
 */
export class MemoryLogStore implements LogStore {
  private hardState: HardState | undefined;
  private base = 0 as LogIndex;
  private entries: LogEntry[] = [];
  private callbacks: ((error: FlotillaError | undefined) => void)[] = [];

  open(): Promise<StoredLog> {
    return Promise.resolve({ hardState: this.hardState, base: this.base, entries: [...this.entries] });
  }

  append(batch: LogBatch): Promise<void> {
    return new Promise((resolve) => this.write(batch, () => resolve()));
  }

  /** Like `append`, without a promise. `done` is called after this returns, in the order of the writes. */
  write({ snapshot, entries, hardState }: LogBatch, done: (error: FlotillaError | undefined) => void): void {
    if (snapshot !== undefined) {
      this.entries = [];
      this.base = snapshot.index;
    }
    const first = entries[0];
    if (first !== undefined) this.cutFrom(first.index);
    for (const entry of entries) this.entries.push(entry);
    if (hardState !== undefined) this.hardState = hardState;
    this.callbacks.push(done);
    if (this.callbacks.length === 1) queueMicrotask(this.callBack);
  }

  compact(index: LogIndex): Promise<void> {
    const first = this.entries[0];
    if (first !== undefined && first.index <= index) {
      const { length } = this.entries.splice(0, index - first.index + 1);
      this.base = (first.index + length - 1) as LogIndex;
    }
    return Promise.resolve();
  }

  close(): Promise<void> {
    return Promise.resolve();
  }

  private cutFrom(index: LogIndex): void {
    const first = this.entries[0];
    if (first !== undefined && index < first.index + this.entries.length)
      this.entries.length = Math.max(0, index - first.index);
  }

  private readonly callBack = (): void => {
    const completed = this.callbacks;
    this.callbacks = [];
    for (const done of completed) done(undefined);
  };
}

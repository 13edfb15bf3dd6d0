import { decodeByteList } from '../../../src/base/index.js';
import { decodeRequest } from '../../../src/metadata/protocol/command-decoder.js';
import type { HardState, LogBatch, LogEntry, LogStore } from '../../../src/raft/index.js';
import type { RaftSafety } from './raft-safety.js';

/** Observes the log of one group at one director. Whatever was durable must be present when the log is reopened. */
export class LogWitness {
  private readonly safety: RaftSafety;
  private readonly isRotten: () => boolean;
  /** The terms of the entries that the log holds now, durable or not. */
  private readonly terms = new Map<number, number>();
  /** The entry of each write, by its session and sequence number; `undefined` unless this is the metadata's log. */
  private readonly writes: Map<string, Pick<LogEntry, 'index' | 'term'>> | undefined;
  /** The index before the first entry. */
  private base = 0;
  private end = 0;
  private hardState: HardState | undefined;
  private durableIndex = 0;
  private durableState: HardState | undefined;
  /** What was durable before the last write. All batches of one write are reported in the same event-loop iteration. */
  private before: { readonly index: number; readonly state: HardState | undefined } = { index: 0, state: undefined };
  private isInWrite = false;

  constructor(safety: RaftSafety, isRotten: () => boolean = () => false, isMetadata = false) {
    this.safety = safety;
    this.isRotten = isRotten;
    this.writes = isMetadata ? new Map() : undefined;
  }

  /** @param fail called with the violation */
  watch(store: LogStore, fail: (message: string) => void): void {
    const { open, write } = store;
    if (write === undefined) throw new Error('a log without the method write');
    store.open = async () => {
      const stored = await open.call(store);
      const lastIndex = stored.base + stored.entries.length;
      // Bit rot in the last write is indistinguishable from a crash during it. The store must report that it has
      // truncated data.
      if (stored.mayLackEntries === true && this.isRotten()) {
        this.durableIndex = Math.min(this.durableIndex, Math.max(lastIndex, this.before.index));
        this.durableState = this.before.state;
      }
      if (lastIndex < this.durableIndex) fail(`a log ends at ${lastIndex}, although ${this.durableIndex} was durable`);
      this.checkVote(this.durableState, stored.hardState, fail);
      this.hardState = stored.hardState;
      this.restart(stored.base);
      this.add(stored.entries, fail);
      return stored;
    };
    store.write = (batch, done) => {
      const { snapshot, entries, hardState } = batch;
      if (snapshot !== undefined) this.restart(snapshot.index, snapshot.term);
      this.add(entries, fail);
      if (hardState !== undefined) {
        this.checkVote(this.hardState, hardState, fail);
        this.hardState = hardState;
      }
      write.call(store, batch, (error) => {
        if (error === undefined) this.noteDurable(batch);
        done(error);
      });
    };
  }

  /** The term of an entry; `undefined` when there is none, `'unknown'` when the log begins later. */
  termAt(index: number): number | 'unknown' | undefined {
    if (index > this.end) return undefined;
    return this.terms.get(index) ?? 'unknown';
  }

  /** A term never decreases, and a member votes once in each. */
  private checkVote(before: HardState | undefined, now: HardState | undefined, fail: (message: string) => void): void {
    if (before === undefined) return;
    const term = now?.term ?? 0;
    if (term < before.term) fail(`the term goes back from ${before.term} to ${term}`);
    if (term === before.term && before.vote !== undefined && now?.vote !== before.vote)
      fail(`the vote in term ${term} changes from ${before.vote} to ${now?.vote}`);
  }

  private restart(base: number, term?: number): void {
    this.terms.clear();
    this.writes?.clear();
    if (term !== undefined) this.terms.set(base, term);
    this.base = base;
    this.end = base;
  }

  private add(entries: readonly LogEntry[], fail: (message: string) => void): void {
    for (const entry of entries) {
      const { index, term } = entry;
      for (; this.end >= index; this.end -= 1) this.terms.delete(this.end);
      if (this.end !== index - 1 && this.end !== this.base) fail(`entry ${index} follows entry ${this.end}`);
      const wrong = this.safety.added(entry, this.terms.get(index - 1));
      if (wrong !== undefined) fail(wrong);
      this.checkWrites(entry, fail);
      this.terms.set(index, term);
      this.end = index;
    }
  }

  /** A log holds a write once, however often its client has sent it. A retry leaves only its stamp, on a `timeToLive`. */
  private checkWrites({ index, term, type, data }: LogEntry, fail: (message: string) => void): void {
    if (this.writes === undefined || type !== 'commands') return;
    for (const bytes of decodeByteList(data) ?? []) {
      const { session, command } = decodeRequest(bytes);
      if (session === undefined || command.type === 'timeToLive') continue;
      const name = `write ${session.sequence} of session ${session.id}`;
      const first = this.writes.get(name);
      if (first !== undefined && this.terms.get(first.index) === first.term) {
        fail(
          `${name}, of ${bytes.length} bytes, is appended twice: at ${first.index}/${first.term} and ${index}/${term}`,
        );
      }
      this.writes.set(name, { index, term });
    }
  }

  private noteDurable({ snapshot, entries, hardState }: LogBatch): void {
    if (!this.isInWrite) {
      this.before = { index: this.durableIndex, state: this.durableState };
      this.isInWrite = true;
      queueMicrotask(() => {
        this.isInWrite = false;
      });
    }
    this.durableIndex = entries.at(-1)?.index ?? snapshot?.index ?? this.durableIndex;
    this.durableState = hardState ?? this.durableState;
  }
}

import type { Clock } from '../../base/index.js';
import type { KvWatch } from '../machine/watch.js';
import { type PutOp, rangeOp } from '../protocol/command.js';
import type { KeyRange, KeyValue } from '../protocol/key-value.js';
import type { MetadataStore } from './metadata-store.js';

/**
 * Tracks the number and total size of the keys and values in a range of this director's replica. It counts them once,
 * spread over several event-loop iterations, and then follows the changes.
 */
export class KeyUsage {
  bytes = 0;
  keys = 0;
  private readonly metadata: Pick<MetadataStore, 'machine' | 'watch'>;
  private readonly clock: Clock;
  private readonly range: KeyRange;
  private watch: KvWatch;
  /** The revision at which the keys are counted, and the first key that is not counted yet. */
  private revision = 0;
  private next: string | undefined;
  private isClosed = false;
  /** The growth expected from accepted writes that have not been executed yet, by key, oldest first. */
  private readonly pending = new Map<string, PendingPut>();
  private pendingBytes = 0;
  private pendingKeys = 0;

  constructor(metadata: Pick<MetadataStore, 'machine' | 'watch'>, clock: Clock, range: KeyRange) {
    this.metadata = metadata;
    this.clock = clock;
    this.range = range;
    this.watch = this.start();
  }

  /** The usage after all accepted writes are executed. It may be too low during the initial count. */
  get expected(): { readonly bytes: number; readonly keys: number } {
    this.forget();
    return { bytes: this.bytes + this.pendingBytes, keys: this.keys + this.pendingKeys };
  }

  /** How much these puts add to {@link expected}. */
  growthBy(puts: readonly PutOp[]): { readonly bytes: number; readonly keys: number } {
    let [bytes, keys] = [0, 0];
    for (const put of puts) {
      const [growth, before] = [this.growthOf(put), this.pending.get(put.key)];
      bytes += growth.bytes - (before?.bytes ?? 0);
      keys += growth.keys - (before?.keys ?? 0);
    }
    return { bytes, keys };
  }

  /** Counts puts that will be executed. */
  expect(puts: readonly PutOp[]): void {
    const endMs = this.clock.nowMs() + PENDING_MS;
    for (const put of puts) {
      this.drop(put.key);
      const { bytes, keys } = this.growthOf(put);
      this.pending.set(put.key, { bytes, keys, endMs });
      this.pendingBytes += bytes;
      this.pendingKeys += keys;
    }
  }

  close(): void {
    this.isClosed = true;
    this.watch.cancel();
  }

  private growthOf({ key, value, keepsValue }: PutOp): { readonly bytes: number; readonly keys: number } {
    const before = this.metadata.machine.get(key);
    if (before === undefined) return { bytes: key.length + value.length, keys: 1 };
    return { bytes: keepsValue === true ? 0 : value.length - before.value.length, keys: 0 };
  }

  private start(): KvWatch {
    const { machine } = this.metadata;
    this.bytes = 0;
    this.keys = 0;
    this.revision = machine.revision;
    // An empty store has no revision that could be read later.
    this.next = this.revision === 0 ? undefined : this.range.from;
    this.clock.setTimer(0, this.countSome, { unref: true });
    const options = { range: this.range, fromRevision: machine.revision + 1, withPrevious: true };
    const watch = this.metadata.watch(options, () => this.follow());
    watch.poll(1);
    return watch;
  }

  private restart(): void {
    this.watch.cancel();
    this.watch = this.start();
  }

  private readonly countSome = (): void => {
    if (this.isClosed || this.next === undefined) return;
    const { machine } = this.metadata;
    if (this.revision < machine.compactRevision) {
      this.restart();
      return;
    }
    const op = rangeOp({ from: this.next, to: this.range.to }, { limit: KEYS_PER_ITERATION, revision: this.revision });
    const { items } = machine.range(op, 'cluster');
    for (const item of items) this.add(item, 1);
    const last = items.at(-1);
    this.next = last === undefined ? undefined : `${last.key}\u0000`;
    if (last !== undefined) this.clock.setTimer(0, this.countSome, { unref: true });
  };

  /** Called while an entry is being applied, so it must not throw. */
  private follow(): void {
    // Following a large deletion would block the event loop, whereas a recount is incremental.
    if (this.watch.backlog > CHANGES_MAX) {
      this.restart();
      return;
    }
    for (;;) {
      const answer = this.watch.poll(EVENTS_PER_POLL);
      if (answer.type === 'compacted') {
        this.restart();
        return;
      }
      for (const { key, item, previous } of answer.events) {
        this.drop(key);
        this.add(previous, -1);
        this.add(item, 1);
      }
      if (!answer.more) return;
    }
  }

  private add(item: KeyValue | undefined, by: 1 | -1): void {
    if (item === undefined) return;
    this.keys += by;
    this.bytes += by * (item.key.length + item.value.length);
  }

  /** Drops pending puts that are long overdue: they were rejected, or their transaction took the other branch. */
  private forget(): void {
    const nowMs = this.clock.nowMs();
    for (const [key, { endMs }] of this.pending) {
      if (endMs > nowMs) return;
      this.drop(key);
    }
  }

  private drop(key: string): void {
    const put = this.pending.get(key);
    if (put === undefined) return;
    this.pending.delete(key);
    this.pendingBytes -= put.bytes;
    this.pendingKeys -= put.keys;
  }
}

interface PendingPut {
  readonly bytes: number;
  readonly keys: number;
  readonly endMs: number;
}

const KEYS_PER_ITERATION = 500;
const CHANGES_MAX = 50_000;
const EVENTS_PER_POLL = 1_000;
/** Writes are usually executed within a few milliseconds. */
const PENDING_MS = 1_000;

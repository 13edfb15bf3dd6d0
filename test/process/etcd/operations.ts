import type { Prng } from '../../../src/base/index.js';

/** A call with the same meaning for both systems. Revisions are numbers of steps, which each system translates. */
export interface Operation {
  readonly path: string;
  readonly request: Readonly<Record<string, unknown>>;
}

/** Marks a revision in a request as an offset back from the latest one. A negative number is a future revision. */
export class RevisionOf {
  readonly back: number;

  constructor(back: number) {
    this.back = back;
  }
}

/** Generates random operations on a few keys, using all of etcd's fields. */
export class Operations {
  private readonly random: Prng;

  constructor(random: Prng) {
    this.random = random;
  }

  next(): Operation {
    const { random } = this;
    const kind = random.int(100);
    if (kind < 35) return { path: 'KV.Put', request: this.put() };
    if (kind < 60) return { path: 'KV.Range', request: this.range() };
    if (kind < 70) return { path: 'KV.DeleteRange', request: this.deletion() };
    if (kind < 88) return { path: 'KV.Txn', request: this.txn(2) };
    if (kind < 90) return this.compaction(random.int(42) - 2);
    if (kind < 93) return { path: 'Lease.LeaseGrant', request: { ID: this.lease(), TTL: 1_000 + random.int(5) } };
    if (kind < 95) return { path: 'Lease.LeaseRevoke', request: { ID: this.lease() } };
    if (kind < 96) return { path: 'Lease.LeaseKeepAlive', request: { ID: this.lease() } };
    if (kind < 97) return { path: 'Lease.LeaseLeases', request: {} };
    return { path: 'Lease.LeaseTimeToLive', request: { ID: this.lease(), keys: random.chance(0.5) } };
  }

  compaction(back: number): Operation {
    return { path: 'KV.Compact', request: { revision: new RevisionOf(back), physical: this.random.chance(0.1) } };
  }

  /** A watch from now on, from the future, or from about `back` revisions ago. */
  watch(back: number): Record<string, unknown> {
    const { random } = this;
    const { key, range_end: end } = this.keys();
    // An empty range is what `WatchTranscript` uses as a fence.
    const isEmpty = end !== undefined && end.length > 0 && Buffer.compare(end, key) <= 0;
    const past = (by: number): RevisionOf => new RevisionOf(back + by);
    return {
      key,
      range_end: isEmpty ? Buffer.from([0]) : end,
      start_revision: this.pick<unknown>(
        0,
        -1,
        new RevisionOf(-1 - random.int(6)),
        past(0),
        past(0),
        past(1),
        past(-1),
      ),
      prev_kv: random.chance(0.5),
      filters: this.pick<readonly string[]>([], [], ['NOPUT'], ['NODELETE']),
      watch_id: this.pick(0, 7),
    };
  }

  /** A read of all keys `long/...`, of which there are `count`. */
  longRange(count: number): Record<string, unknown> {
    const range = { ...this.range(), key: Buffer.from('long/'), range_end: Buffer.from('long0') };
    return this.random.chance(0.5) ? { ...range, limit: this.random.int(count + 10) } : range;
  }

  private pick<T>(...from: readonly T[]): T {
    return from[this.random.int(from.length)] as T;
  }

  private lease(): number {
    return 1 + this.random.int(4);
  }

  private key(): Buffer {
    const text = this.pick('a', 'b', 'a/1', 'a/2', 'a/3', 'c', 'ä', 'z');
    return this.random.chance(0.1)
      ? this.pick(Buffer.from([0xff]), Buffer.from([0x61, 0x80]), Buffer.alloc(0))
      : Buffer.from(text);
  }

  private keys(): { key: Buffer; range_end?: Buffer } {
    const key = this.key();
    if (this.random.chance(0.4)) return { key };
    return { key, range_end: this.pick(this.key(), Buffer.from([0]), Buffer.from('a0')) };
  }

  private value(): Buffer {
    return Buffer.from(this.pick('', '1', '2', 'long'));
  }

  private put(): Record<string, unknown> {
    const { random } = this;
    return {
      key: this.key(),
      ...(random.chance(0.1) ? { ignore_value: true } : { value: this.value() }),
      ...(random.chance(0.1) ? { ignore_lease: true } : {}),
      ...(random.chance(0.2) ? { lease: this.lease() } : {}),
      prev_kv: random.chance(0.4),
    };
  }

  private deletion(): Record<string, unknown> {
    return { ...this.keys(), prev_kv: this.random.chance(0.5) };
  }

  /** etcd does not notice that a delete without an end also deletes a key that is put. */
  private deletionInTxn(): Record<string, unknown> {
    const deletion = this.deletion();
    const end = deletion.range_end;
    return Buffer.isBuffer(end) && end.equals(Buffer.from([0]))
      ? { ...deletion, range_end: Buffer.from([0xff, 0xff]) }
      : deletion;
  }

  private range(): Record<string, unknown> {
    const { random } = this;
    const some = (chance: number, name: string, value: () => unknown) =>
      random.chance(chance) ? { [name]: value() } : {};
    const revision = () => new RevisionOf(random.int(32) - 2);
    return {
      ...this.keys(),
      ...some(0.3, 'limit', () => random.int(4)),
      ...some(0.2, 'revision', revision),
      ...some(0.4, 'sort_order', () => random.int(3)),
      // etcd does not guarantee the order of two equal items.
      ...some(0.3, 'sort_target', () => this.pick(0, 3)),
      ...some(0.1, 'keys_only', () => true),
      ...some(0.1, 'count_only', () => true),
      ...some(0.1, 'min_mod_revision', revision),
      ...some(0.1, 'max_mod_revision', revision),
      ...some(0.1, 'min_create_revision', revision),
      ...some(0.1, 'max_create_revision', revision),
    };
  }

  private txn(depth: number): Record<string, unknown> {
    const list = <T>(max: number, item: () => T): T[] => Array.from({ length: this.random.int(max + 1) }, item);
    const step = (): Record<string, unknown> => {
      const kind = this.random.int(10);
      if (kind < 4) return { request_put: this.put() };
      if (kind < 7) return { request_range: this.range() };
      if (kind < 9 || depth === 0) return { request_delete_range: this.deletionInTxn() };
      return { request_txn: this.txn(depth - 1) };
    };
    // A second transaction may delete what the first one has put. Only etcd allows that.
    const steps = (): unknown[] => {
      const all = list(3, step);
      const first = all.findIndex((one) => 'request_txn' in one);
      return all.filter((one, at) => !('request_txn' in one) || at === first);
    };
    return { compare: list(2, () => this.comparison()), success: steps(), failure: steps() };
  }

  private comparison(): Record<string, unknown> {
    const target = this.random.int(5);
    const operand = [
      { version: this.random.int(4) },
      { create_revision: this.pick<unknown>(0, new RevisionOf(this.random.int(20))) },
      { mod_revision: this.pick<unknown>(0, new RevisionOf(this.random.int(20))) },
      { value: this.value() },
      { lease: this.random.int(5) },
    ][target];
    return {
      ...(this.random.chance(0.7) ? { key: this.key() } : this.keys()),
      result: this.random.int(4),
      target,
      ...operand,
    };
  }
}

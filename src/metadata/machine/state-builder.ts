import type { Lease } from './lease-table.js';
import type { VersionItem } from './record-reader.js';
import { type Checksum, encodeSnapshot } from './snapshot-codec.js';
import { KvState, USER_BYTES_MAX } from './state.js';
import { compareKeys } from './versions/sorted-map.js';

/** Builds the initial state of a cluster from the history of another store, with that store's revisions. */
export class StateBuilder {
  private readonly state = new KvState();
  private readonly keys = new Map<string, number>();
  /** The changes of the latest revision, which the store needs in key order. */
  private readonly pending = new Map<string, VersionItem | undefined>();

  /** Maximum size of keys and values, including their history, at which users can still write. */
  readonly bytesMax: number = USER_BYTES_MAX;

  get bytes(): number {
    return this.state.store.bytes;
  }

  get revision(): number {
    return this.state.store.revision;
  }

  /** Number of keys in the latest state, once {@link finish} was called. */
  get keyCount(): number {
    return this.state.store.keyCount;
  }

  /**
   * Adds a change; `item` is missing for a deletion. Revisions must not decrease. Of several changes to one key in one
   * revision, the last one wins. The value must stay unchanged until the next revision begins.
   */
  change(key: string, revision: number, item: VersionItem | undefined): void {
    if (revision > this.revision) this.commit();
    this.state.store.revision = revision;
    this.pending.set(key, item);
  }

  /** Adds a user's lease. Cluster time begins at 0. */
  lease(lease: Omit<Lease, 'isReserved'>): void {
    this.state.leases.add({ ...lease, isReserved: false });
  }

  /** Compacts the history. From `compactRevision` on, every revision must have a change. */
  finish(compactRevision: number): void {
    this.commit();
    this.keys.clear();
    const { store } = this.state;
    // A watch may begin with the compacted revision, so its changes stay.
    store.compact(Math.max(0, compactRevision - 1));
    store.reclaimSome(Number.POSITIVE_INFINITY);
    store.compact(compactRevision);
  }

  /** The finished state as a snapshot. Each chunk is valid until the next one is requested. */
  snapshot(checksum: Checksum): Iterable<Uint8Array> {
    return encodeSnapshot(this.state, checksum);
  }

  private commit(): void {
    const { store } = this.state;
    for (const name of [...this.pending.keys()].sort(compareKeys)) {
      const key = this.keys.get(name) ?? store.loadKey(name);
      this.keys.set(name, key);
      store.changes.push(store.load(key, store.revision, this.pending.get(name)));
    }
    this.pending.clear();
  }
}

import type { Lease } from './lease-table.js';
import type { VersionItem } from './record-reader.js';
import { type Checksum, encodeSnapshot } from './snapshot-codec.js';
import { KvState, USER_BYTES_MAX } from './state.js';

/** Builds the initial state of a cluster from the changes of another store. It keeps their revisions, but no history. */
export class StateBuilder {
  private readonly state = new KvState();

  /** Maximum size of keys and values at which users can still write. */
  readonly bytesMax: number = USER_BYTES_MAX;

  get bytes(): number {
    return this.state.store.bytes;
  }

  get revision(): number {
    return this.state.store.revision;
  }

  get keyCount(): number {
    return this.state.store.keyCount;
  }

  /** Applies a change; `item` is missing for a deletion. Revisions must not decrease. */
  change(name: string, revision: number, item: VersionItem | undefined): void {
    const { store } = this.state;
    if (revision > store.revision) this.dropHistory();
    store.revision = revision;
    store.changes.push(store.load(store.findOrAddKey(name), revision, item));
  }

  /** Adds a user's lease. Cluster time begins at 0. */
  lease(lease: Omit<Lease, 'isReserved'>): void {
    this.state.leases.add({ ...lease, isReserved: false });
  }

  /** Frees the versions that were replaced. Call it after the last change, too. */
  dropHistory(): void {
    const { store } = this.state;
    store.compact(store.revision);
    store.reclaimSome(Number.POSITIVE_INFINITY);
  }

  /** The finished state as a snapshot. Each chunk is valid until the next one is requested. */
  snapshot(checksum: Checksum): Iterable<Uint8Array> {
    return encodeSnapshot(this.state, checksum);
  }
}

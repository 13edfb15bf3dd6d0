import { LIMITS } from '../../base/index.js';
import { CommandRejection } from '../protocol/rejection.js';
import { LeaseTable } from './lease-table.js';
import { SessionTable } from './session-table.js';
import { KEYS_PER_STEP, type Steps } from './versions/steps.js';
import { type EncodedPut, VersionStore } from './versions/version-store.js';

/** The replicated state, which is equal on all members that have applied the same entries. */
export class KvState {
  readonly store: VersionStore;
  readonly leases: LeaseTable;
  readonly sessions: SessionTable;

  constructor(store = new VersionStore(), leases = new LeaseTable(), sessions = new SessionTable()) {
    this.store = store;
    this.leases = leases;
    this.sessions = sessions;
  }

  put(key: string, value: Uint8Array, lease: number): void {
    this.leases.detach(this.store.put(key, value, lease), key);
    this.leases.attach(lease, key);
  }

  /** Like {@link put}, for an encoded put without a lease. */
  putEncoded(put: EncodedPut): void {
    const before = this.store.putEncoded(put);
    if (before !== 0) this.leases.detach(before, put.bytes.toString('latin1', put.keyStart, put.keyEnd));
  }

  remove(key: string): boolean {
    this.leases.detach(this.store.leaseOf(key), key);
    return this.store.remove(key);
  }

  /** Ends a lease, and deletes its keys and its session. Returns the number of keys. */
  endLease(id: number): number {
    const keys = this.leases.keysOf(id);
    for (const key of keys) this.remove(key);
    this.leases.end(id);
    this.sessions.end(id);
    return keys.length;
  }

  /**
   * Like {@link endLease}, but incremental, for leases with many keys. The lease exists until the last step, after
   * which the revision has to be committed.
   */
  *endLeaseInSteps(id: number): Steps<number> {
    let count = 0;
    for (const key of this.leases.keysOf(id)) {
      this.remove(key);
      count += 1;
      if (count % KEYS_PER_STEP === 0) yield;
    }
    yield* this.store.sortChanges();
    this.endLease(id);
    return count;
  }

  /**
   * Checks that `bytes` can be added without exceeding the size limit.
   *
   * @throws CommandRejection `KV_FULL`; some space beyond the limit for users is reserved for the cluster
   */
  checkCapacity(bytes: number, isUser: boolean): void {
    const bytesMax = isUser ? USER_BYTES_MAX : LIMITS.kvBytesMax;
    if (this.store.bytes + bytes <= bytesMax) return;
    throw new CommandRejection(
      'KV_FULL',
      `the store holds ${this.store.bytes} bytes of ${bytesMax}; delete keys or compact it`,
    );
  }

  /** A point-in-time copy. It is cheap regardless of the state's size, because memory is shared copy-on-write. */
  copy(): KvState {
    return new KvState(this.store.copy(), this.leases.copy(), this.sessions.copy());
  }
}

export const USER_BYTES_MAX = LIMITS.kvBytesMax - LIMITS.kvClusterBytes;

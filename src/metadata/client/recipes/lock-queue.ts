import { RpcError } from '../../../base/index.js';
import { withRequiredPermissions } from '../../../rpc/index.js';
import type { MetadataApi } from '../api.js';
import type { MetadataEntry, MetadataValue } from '../entry.js';
import { isClaimed } from '../held-key.js';
import type { MetadataLease } from '../lease.js';

export interface QueuePlace {
  readonly lease: MetadataLease;
  readonly key: string;
  /** The revision that created the key. It grows from each holder to the next, so it serves as the fencing token. */
  readonly revision: number;
}

/**
 * A queue of processes that compete for an exclusive resource. Each has a key with its own lease under a common prefix,
 * and the owner of the oldest key is the holder. Each waiter watches only its predecessor, so a release wakes one
 * process.
 */
export class LockQueue {
  readonly prefix: string;
  private readonly metadata: MetadataApi;

  constructor(metadata: MetadataApi, prefix: string) {
    this.metadata = metadata;
    this.prefix = prefix;
  }

  /**
   * Joins the end of the queue.
   *
   * @throws RpcError any write error
   */
  async join(value: MetadataValue, ttlMs: number, signal: AbortSignal | undefined): Promise<QueuePlace> {
    const lease = await this.metadata.lease(ttlMs, { signal, priority: 'high' }).catch(this.explain(JOIN_PERMISSIONS));
    try {
      this.metadata.heldLeases?.add(lease);
      const key = `${this.prefix}${lease.id.toString(16).padStart(LEASE_DIGITS, '0')}`;
      const { revision } = await this.metadata.put(key, value, { lease, signal, priority: 'high' });
      lease.holdKey(key, revision);
      return { lease, key, revision };
    } catch (error) {
      void lease.revoke().catch(() => undefined);
      return this.explain(JOIN_PERMISSIONS)(error);
    }
  }

  /** All queue entries, the holder's first, and the revision at which they were read. */
  async entries(
    signal?: AbortSignal,
    needs: readonly string[] = OBSERVE_PERMISSIONS,
  ): Promise<{ readonly entries: readonly MetadataEntry[]; readonly revision: number }> {
    const { items, revision } = await this.metadata
      .range({ prefix: this.prefix }, { signal })
      .catch(this.explain(needs));
    return { entries: items.toSorted((a, b) => a.createRevision - b.createRevision), revision };
  }

  /**
   * Resolves when the entry reaches the head of the queue.
   *
   * @throws RpcError `LOCK_LOST` when its lease or key is lost while waiting; the signal's reason when that is aborted
   */
  async waitUntilFirst(place: QueuePlace, signal: AbortSignal): Promise<void> {
    const either = AbortSignal.any([signal, place.lease.lost]);
    for (;;) {
      const before = await this.predecessorOf(place, either).catch((error: unknown) => {
        throw this.failureOf(place, signal) ?? error;
      });
      if (before === undefined) return;
      await this.waitForDeletion(before.key, before.revision, either);
      const why = this.failureOf(place, signal);
      if (why !== undefined) throw why;
    }
  }

  /** The predecessor of this entry; `undefined` at the head of the queue. */
  async predecessorOf(
    { key, revision: own, lease }: QueuePlace,
    signal: AbortSignal,
  ): Promise<{ readonly key: string; readonly revision: number } | undefined> {
    const { entries, revision } = await this.entries(signal);
    const at = entries.findIndex((entry) => entry.key === key);
    if (!lease.isHeld || !isClaimed(entries[at], { key, createRevision: own, lease: lease.id }))
      throw leaseLost(this.prefix);
    const before = entries[at - 1];
    return before === undefined ? undefined : { key: before.key, revision };
  }

  /** Resolves when a key that existed at `revision` was deleted, or when that event has been compacted. */
  private async waitForDeletion(key: string, revision: number, signal: AbortSignal): Promise<void> {
    try {
      for await (const event of this.metadata.watch(key, { fromRevision: revision + 1, signal, waitForRoom: true })) {
        if (event.type === 'delete') return;
      }
    } catch (thrown) {
      if (RpcError.from(thrown).reason !== 'KV_COMPACTED') this.explain(OBSERVE_PERMISSIONS)(thrown);
    }
  }

  /**
   * Returns a function that rethrows an error. A `FORBIDDEN` then lists all permissions that the operation `needs`, not
   * only those of one step.
   */
  private explain(needs: readonly string[]): (error: unknown) => never {
    return (error) => {
      throw withRequiredPermissions(error, () => needs.map((kind) => `${kind}:${this.prefix}*`));
    };
  }

  private failureOf({ lease }: QueuePlace, signal: AbortSignal): unknown {
    if (signal.aborted) return RpcError.from(signal.reason);
    return lease.lost.aborted ? leaseLost(this.prefix, lease.lost.reason) : undefined;
  }
}

export function leaseLost(what: string, cause?: unknown): RpcError {
  return RpcError.of('LOCK_LOST', `${what} has lost its lease or its key`, { cause });
}

const JOIN_PERMISSIONS = ['read', 'write', 'watch'];
const OBSERVE_PERMISSIONS = ['read', 'watch'];
/** Hexadecimal digits of the largest safe integer, so that all keys have the same length. */
const LEASE_DIGITS = 14;

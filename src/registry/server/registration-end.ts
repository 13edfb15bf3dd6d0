import type { Logger } from '../../base/index.js';
import { type KeyValue, type MetadataStore, singleKey, type TxnOp } from '../../metadata/index.js';
import type { RegistryChange, RemovalCause } from '../worker-record.js';
import { type LeasedWorker, REGISTRY_PREFIX, workerKeyOf } from './worker-codec.js';

/**
 * How the registration of a worker ends. There are three ways, and each deletes the worker's record:
 *
 * - `deregistered`: the worker leaves. It calls `deregister`, and `RegistryStore.deregister` deletes the record.
 * - `replaced`: another worker registers with the same address. `RegistryStore.register` deletes the old record.
 * - `expired`: the worker has not renewed its lease in time. The leader's `LeaseExpirer` ends the lease, and the state
 *   machine of the metadata deletes the record with it.
 *
 * Every director then reports a change of type `removed` with the cause to its clients.
 */

/**
 * Whoever deletes a record also writes the cause to this key, in the same revision. An expired lease writes nothing. So
 * all directors report the same cause, and so does everyone who reads the history later. A director whose state was
 * replaced by a snapshot does not know the cause and reports `expired`.
 *
 * This cannot be a worker's key, because ids begin with a letter or a digit. It precedes all of them in key order.
 */
export const CAUSE_KEY = `${REGISTRY_PREFIX}!cause`;

/** The operations that delete the records of some workers and record the cause. */
export function removalOps(workers: readonly LeasedWorker[], cause: Exclude<RemovalCause, 'expired'>): TxnOp[] {
  if (workers.length === 0) return [];
  const ops: TxnOp[] = workers.map(({ record }) => {
    return { type: 'delete', range: singleKey(workerKeyOf(record.id)), returnPrevious: false };
  });
  ops.push({ type: 'put', key: CAUSE_KEY, value: Buffer.from(cause), lease: 0, returnPrevious: false });
  return ops;
}

/** Reads the value of {@link CAUSE_KEY}. */
export function causeOf(item: KeyValue | undefined): RemovalCause {
  return Buffer.from(item?.value ?? '').toString() === 'replaced' ? 'replaced' : 'deregistered';
}

/**
 * Revokes the leases of workers whose records are deleted. The leases would expire anyway, but this way a process that
 * still renews one learns immediately that its registration has ended. Never rejects.
 */
export async function revokeLeases(
  metadata: Pick<MetadataStore, 'execute'>,
  workers: readonly Pick<LeasedWorker, 'lease'>[],
  timeoutMs: number,
): Promise<void> {
  await Promise.allSettled(workers.map(({ lease }) => metadata.execute({ type: 'revokeLease', lease }, { timeoutMs })));
}

/** Warns when a lease has expired. Only the leader does, because all directors see the change. */
export function warnOfExpiry(change: RegistryChange, { group }: Pick<MetadataStore, 'group'>, logger: Logger): void {
  if (change.type !== 'removed' || change.cause !== 'expired' || !group.leadership.isLeading) return;
  logger.warn({ worker: change.id }, 'worker removed: it did not renew its lease');
}

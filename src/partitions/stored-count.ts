/**
 * The number of a service's partitions decides where each key belongs, also in the application's storage. It is therefore stored
 * without a lease, and outlasts the workers.
 */
import { FlotillaError, unsupportedFormat } from '../base/index.js';
import type { Metadata } from '../metadata/index.js';
import type { PartitionSettings } from './api.js';

export const PARTITIONS_PREFIX = 'flotilla/partitions/';
export const COUNT_FORMAT = 1;

/** @throws RpcError as `Metadata.get`; FlotillaError `FORMAT_UNSUPPORTED` */
export async function readCount(metadata: Metadata, name: string, signal?: AbortSignal): Promise<number | undefined> {
  const key = countKey(name);
  const stored = (await metadata.get(key, { signal }))?.json<{ format?: number; count: number }>();
  if (stored === undefined || stored.format === COUNT_FORMAT) return stored?.count;
  throw unsupportedFormat(`the key ${key}`, stored.format ?? 0, COUNT_FORMAT);
}

/** Stores the count unless the cluster has one, and returns the cluster's. @throws as {@link readCount} */
export async function agreeOnCount(
  metadata: Metadata,
  { name, count }: PartitionSettings,
  signal: AbortSignal,
): Promise<number> {
  const key = countKey(name);
  const put = { put: key, value: { json: { format: COUNT_FORMAT, count } } };
  for (;;) {
    const stored = await readCount(metadata, name, signal);
    if (stored !== undefined) return stored;
    await metadata.txn({ if: [{ key, exists: false }], do: [put] }, { signal });
  }
}

/** The error of a worker whose count is not the cluster's. */
export function countMismatch({ name, count }: PartitionSettings, clusterCount: number): FlotillaError {
  return new FlotillaError(
    'SERVICE_INVALID',
    `${name} has ${clusterCount} partitions in the cluster, but ${count} in this worker. Another count moves keys to other ` +
      `partitions: use a new name for it, or stop the service's workers, convert their data and run \`flotilla kv del ${countKey(name)}\``,
  );
}

export function countKey(name: string): string {
  return `${PARTITIONS_PREFIX}${name}/count`;
}

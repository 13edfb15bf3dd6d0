import type { NodeId } from '../../base/index.js';
import { type KeyRange, type KeyValue, prefixRange, RESERVED_PREFIX, readJson } from '../../metadata/index.js';
import type { WorkerRecord } from '../worker-record.js';

/**
 * How workers are stored in the metadata: the key `\0registry/<id>` has the record as JSON, and belongs to the lease of
 * the registration. The revision of a record is that of its key.
 */
export const REGISTRY_PREFIX = `${RESERVED_PREFIX}registry/`;
export const REGISTRY_RANGE: KeyRange = prefixRange(REGISTRY_PREFIX);

/** A worker with the lease of its registration. */
export interface LeasedWorker {
  readonly record: WorkerRecord;
  readonly lease: number;
}

export function workerKeyOf(id: NodeId): string {
  return REGISTRY_PREFIX + id;
}

export function encodeWorker(worker: Omit<WorkerRecord, 'revision'>): string {
  const { id, instance, certificate, address, bulkPort, tags, methods, version, state, leaseMs, unready } = worker;
  return JSON.stringify({
    id,
    instance,
    certificate,
    address,
    bulkPort,
    tags,
    methods,
    version,
    state,
    leaseMs,
    unready,
  });
}

/** `undefined` for anything but a worker's record, and for a record that this version cannot read. */
export function decodeWorker(item: KeyValue): LeasedWorker | undefined {
  return readJson(item.value, (json: unknown) => {
    const worker = json as Omit<WorkerRecord, 'revision'>;
    if (workerKeyOf(worker.id) !== item.key || !Array.isArray(worker.methods)) return undefined;
    const record = { ...worker, bulkPort: worker.bulkPort, revision: item.modRevision };
    return { record, lease: item.lease };
  });
}

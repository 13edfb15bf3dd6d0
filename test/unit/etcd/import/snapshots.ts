/** Builds databases as etcd writes them. `test/process/etcd/import.full.ts` imports those of a real etcd. */
import { createHash } from 'node:crypto';
import type { FileBytes } from '../../../../src/etcd/index.js';
import { type BoltEntry, BoltFile } from '../../../../src/etcd/maintenance/bolt-file.js';
import { LEASE } from '../../../../src/etcd/maintenance/snapshot.js';
import { KeyValue } from '../../../../src/etcd/messages.js';
import { encodeMessage } from '../../../../src/etcd/protobuf/encode.js';
import type { Draft, Int64 } from '../../../../src/etcd/protobuf/schema.js';
import { systemClock } from '../../../../src/system/index.js';

export type Buckets = Readonly<Record<string, readonly BoltEntry[]>>;

/** `member/snap/db` with these buckets, and with `key` and `meta` unless `isEtcd` is false. */
export async function database(buckets: Buckets, isEtcd = true): Promise<Buffer> {
  const all: Buckets = isEtcd ? { key: [], meta: [], ...buckets } : buckets;
  const file = new BoltFile(systemClock);
  for (const name of Object.keys(all).sort()) await file.add(name, all[name]!);
  return Buffer.concat(await file.finish());
}

/** What `etcdctl snapshot save` writes. */
export async function snapshot(buckets: Buckets): Promise<Buffer> {
  const bytes = await database(buckets);
  return Buffer.concat([bytes, createHash('sha256').update(bytes).digest()]);
}

export function fileOf(bytes: Buffer): FileBytes {
  return {
    sizeBytes: bytes.length,
    read: (at, length) => {
      if (at < 0 || at + length > bytes.length) throw new Error('a read beyond the file');
      return bytes.subarray(at, at + length);
    },
  };
}

/** @param more fields that differ from those of a new key, and the number of the change within its revision */
export function put(
  revision: number,
  key: string,
  value: string,
  { sub = 0, ...fields }: Draft<typeof KeyValue> & { readonly sub?: number } = {},
): BoltEntry {
  const item = { key, value: Buffer.from(value), create_revision: revision, mod_revision: revision, version: 1 };
  return { key: revisionKey(revision, sub), value: encodeMessage(KeyValue, { ...item, ...fields }) };
}

export function deletion(revision: number, key: string, sub = 0): BoltEntry {
  return {
    key: Buffer.concat([revisionKey(revision, sub), Buffer.from('t')]),
    value: encodeMessage(KeyValue, { key }),
  };
}

export function lease(ID: Int64, TTL: number, RemainingTTL = 0): BoltEntry {
  return { key: bigEndian(ID), value: encodeMessage(LEASE, { ID, TTL, RemainingTTL }) };
}

export function compacted(revision: number, state: 'finished' | 'scheduled' = 'finished'): BoltEntry {
  return { key: Buffer.from(`${state}CompactRev`), value: revisionKey(revision) };
}

export function revisionKey(revision: Int64, sub = 0): Buffer {
  return Buffer.concat([bigEndian(revision), Buffer.from('_'), bigEndian(sub)]);
}

function bigEndian(value: Int64): Buffer {
  const bytes = Buffer.alloc(8);
  bytes.writeBigInt64BE(BigInt(value));
  return bytes;
}

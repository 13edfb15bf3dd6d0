import { ROLE, USER } from '../../../src/etcd/import/accounts.js';
import { importSnapshot } from '../../../src/etcd/index.js';
import { fnv1a } from '../../../src/etcd/maintenance/bolt-file.js';
import { encodeMessage } from '../../../src/etcd/protobuf/encode.js';
import { KvMachine } from '../../../src/metadata/index.js';
import { systemCrc32 } from '../../../src/system/index.js';
import { compacted, database, deletion, fileOf, lease, put } from '../../unit/etcd/import/snapshots.js';
import { decoded } from '../engine/decoded.js';

const PAGE_BYTES = 4_096;
/** An input has only the beginning of each page, so that mutations are not spent on padding. */
const USED_BYTES = 256;

const WIDE = 2n ** 62n + 5n;
const history = [put(2, 'a', 'x', { lease: WIDE }), put(3, 'b', 'y'), deletion(3, 'a', 1)];
const DATABASES = [
  await database({ key: history, lease: [lease(WIDE, 60, 5)] }),
  await database({ key: history.slice(1), meta: [compacted(2), compacted(3, 'scheduled')] }),
  await database({
    auth: [{ key: Buffer.from('authEnabled'), value: Buffer.of(1) }],
    authUsers: [{ key: Buffer.from('u'), value: encodeMessage(USER, { name: 'u', password: 'p', roles: ['r'] }) }],
    authRoles: [
      { key: Buffer.from('r'), value: encodeMessage(ROLE, { name: 'r', keyPermission: [{ permType: 2, key: 'a' }] }) },
    ],
  }),
  // Each value needs a page of its own, so there is a branch. The padding replaces the rest of the value.
  await database({ key: [put(2, 'a', '\0'.repeat(3_000)), put(3, 'b', '\0'.repeat(3_000))] }),
];

export function seeds(): Uint8Array[] {
  return DATABASES.map((bytes) => resized(bytes, PAGE_BYTES, USED_BYTES));
}

/** Whatever is imported must be a state with which a director can start. */
export async function fuzz(data: Buffer): Promise<void> {
  const bytes = resized(data, USED_BYTES, PAGE_BYTES);
  for (let at = 16; at < Math.min(bytes.length, 2 * PAGE_BYTES); at += PAGE_BYTES) {
    bytes.writeBigUInt64LE(fnv1a(bytes.subarray(at, at + 56)), at + 56);
  }
  const imported = decoded(['BACKUP_CORRUPT', 'IMPORT_UNSUPPORTED'], () => importSnapshot(fileOf(bytes), '0.3.0'));
  if (imported === undefined) return;
  const { state } = imported;
  const machine = new KvMachine(systemCrc32);
  await machine.restore(chunksOf(state.snapshot(systemCrc32)));
  if (machine.revision !== state.revision || machine.keyCount !== state.keyCount)
    throw new Error('the state has changed');
}

function resized(bytes: Buffer, from: number, to: number): Buffer {
  const pages = Math.ceil(bytes.length / from);
  const result = Buffer.alloc(pages * to);
  for (let page = 0; page < pages; page += 1) bytes.copy(result, page * to, page * from, page * from + USED_BYTES);
  return result;
}

async function* chunksOf(chunks: Iterable<Uint8Array>): AsyncGenerator<Uint8Array> {
  yield* chunks;
}

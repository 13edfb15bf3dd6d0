import { gzipSync } from 'node:zlib';
import { expect } from 'chai';
import { type FlotillaError, LIMITS } from '../../../../src/base/index.js';
import { bufferSource, openBackup, takeBackup } from '../../../../src/director/backup/backup.js';
import { readRestorable } from '../../../../src/director/index.js';
import { USER } from '../../../../src/etcd/import/accounts.js';
import { LeaseIds } from '../../../../src/etcd/import/lease-ids.js';
import { encodeMessage } from '../../../../src/etcd/protobuf/encode.js';
import { ALL_KEYS, KvMachine, type MetadataStore } from '../../../../src/metadata/index.js';
import { systemClock, systemCrc32 } from '../../../../src/system/index.js';
import { compacted, database, deletion, fileOf, lease, put, revisionKey, snapshot } from './snapshots.js';

async function restore(bytes: Buffer) {
  const steps = new Set<string>();
  const { header, etcd, parts } = await readRestorable(fileOf(bytes), (step) => steps.add(step));
  const written: Uint8Array[] = [];
  for await (const part of parts) written.push(part);
  const { snapshot: state, checksum } = openBackup(Buffer.concat(written));
  const machine = new KvMachine(systemCrc32);
  await machine.restore(bufferSource(state).read(0, state.length));
  return { header, etcd: etcd!, machine, checksum, steps: [...steps] };
}

function itemsAt(machine: KvMachine) {
  const op = { type: 'range', range: ALL_KEYS, limit: 0, revision: 0, keysOnly: false, countOnly: false } as const;
  return machine.range(op).items;
}

/** Each key as `key=value create/mod/version`. */
function keysAt(machine: KvMachine): string[] {
  return itemsAt(machine).map(
    (item) => `${item.key}=${Buffer.from(item.value)} ${item.createRevision}/${item.modRevision}/${item.version}`,
  );
}

async function rejection(bytes: Buffer): Promise<string> {
  return await restore(bytes).then(
    () => 'accepted',
    ({ code, message }: FlotillaError) => `${code}: ${message}`,
  );
}

const HISTORY = [
  put(2, 'b', 'one'),
  put(3, 'b', 'two', { create_revision: 2, version: 2 }),
  put(3, 'a', 'x', { sub: 1 }),
  deletion(4, 'b'),
  put(5, 'b', 'again'),
];
const WIDE = 0x694d_7f3a_91c2_b305n;

describe('etcd: importing a snapshot', () => {
  it('keeps the latest state with its revisions and versions, and no history', async () => {
    const { header, etcd, machine } = await restore(await snapshot({ key: HISTORY }));
    expect([header.revision, machine.revision]).to.deep.equal([5, 5]);
    expect(etcd).to.deep.equal({ keys: 2, leases: 0, notes: [] });
    expect(keysAt(machine)).to.deep.equal(['a=x 3/3/1', 'b=again 5/5/1']);
    expect(machine).to.include({ compactRevision: 5, historyBytes: 0 });
  });

  it('begins at revision 1 for an empty etcd', async () => {
    const { etcd, machine } = await restore(await snapshot({}));
    expect([machine.revision, etcd.keys]).to.deep.equal([1, 0]);
  });

  it('accepts the gaps of a compaction that etcd had only scheduled', async () => {
    const key = HISTORY.filter((_, at) => at !== 3);
    const { machine } = await restore(await snapshot({ key, meta: [compacted(2), compacted(4, 'scheduled')] }));
    expect(keysAt(machine)).to.deep.equal(['a=x 3/3/1', 'b=again 5/5/1']);
  });

  it('does not go back when a compaction has removed the latest revisions', async () => {
    const { machine } = await restore(await snapshot({ key: [put(7, 'a', 'x')], meta: [compacted(90)] }));
    expect([machine.revision, machine.compactRevision, keysAt(machine)]).to.deep.equal([90, 90, ['a=x 7/7/1']]);
  });

  it('keeps a revision that etcdutl has bumped', async () => {
    const bumped = 2 ** 40;
    const key = [...HISTORY, { key: revisionKey(bumped), value: Buffer.alloc(0) }];
    const { machine, etcd } = await restore(await snapshot({ key, meta: [compacted(bumped, 'scheduled')] }));
    expect([machine.revision, etcd.keys]).to.deep.equal([bumped, 2]);
  });

  it('keeps the last of several changes to a key in one revision', async () => {
    const key = [put(2, 'a', 'x'), deletion(2, 'a', 1), put(2, 'b', 'y', { sub: 2 })];
    expect(keysAt((await restore(await snapshot({ key }))).machine)).to.deep.equal(['b=y 2/2/1']);
  });

  it('keeps leases with their IDs, their keys and the TTL of a checkpoint', async () => {
    const ended = WIDE + 1n;
    const key = [put(2, 'a', '', { lease: ended }), deletion(3, 'a'), put(4, 'b', '', { lease: WIDE })];
    const { machine, etcd } = await restore(await snapshot({ key, lease: [lease(7, 30), lease(WIDE, 60, 20)] }));
    const ids = new LeaseIds(machine);
    const leases = machine.leases().map(({ id, ttlMs, expiresAtMs }) => [ids.toExternal(id), ttlMs, expiresAtMs]);
    expect(leases).to.deep.equal([
      [7, 30_000, 30_000],
      [WIDE, 60_000, 20_000],
    ]);
    expect([etcd.keys, etcd.leases, machine.leaseKeyCount(ids.toInternal(WIDE))]).to.deep.equal([1, 2, 1]);
    expect(ids.toExternal(itemsAt(machine)[0]!.lease)).to.equal(WIDE);
    // Neither another ID of 63 bits nor the alias itself reaches the lease.
    for (const other of [WIDE + 2n, ids.toInternal(WIDE)])
      expect(Number.isSafeInteger(ids.toInternal(other))).to.equal(false);
  });

  it('keeps imported lease IDs in later backups', async () => {
    const { machine } = await restore(await snapshot({ lease: [lease(WIDE, 60)] }));
    const store = { machine, group: { readBarrier: async () => undefined } } as unknown as MetadataStore;
    const parts: Uint8Array[] = [];
    for await (const part of takeBackup(store, 'cluster', systemClock)) parts.push(part);
    const restored = (await restore(Buffer.concat(parts))).machine;
    expect(restored.leases().map(({ id }) => new LeaseIds(restored).toExternal(id))).to.deep.equal([WIDE]);
  });

  it('reads trees of several levels and large values, reports progress, and gives every director the same bytes', async () => {
    const key = Array.from({ length: 3_000 }, (_, at) =>
      put(at + 2, `key/${at}`, 'v'.repeat(at === 5 ? 1_500_000 : 300)),
    );
    const bytes = await snapshot({ key });
    const { machine, steps, checksum } = await restore(bytes);
    expect([machine.revision, machine.countKeys(ALL_KEYS, 5_000, 0).found]).to.deep.equal([3_001, 3_000]);
    expect(steps).to.deep.equal(['verifying', 'reading', 'writing']);
    expect((await restore(bytes)).checksum).to.equal(checksum);
  });

  it('accepts a copied database with its preallocated space, and reports that it has no checksum', async () => {
    const { machine, etcd } = await restore(Buffer.concat([await database({ key: HISTORY }), Buffer.alloc(8_192)]));
    expect(machine.revision).to.equal(5);
    expect(etcd.notes.join()).to.contain('no checksum');
  });

  it('rejects a file that is truncated anywhere', async () => {
    const bytes = await snapshot({ key: HISTORY });
    for (const size of [20, 100, 4_096, 4_128, 8_192, bytes.length - 4_096, bytes.length - 33, bytes.length - 1]) {
      expect(await rejection(bytes.subarray(0, size)), `${size}`).to.match(/^BACKUP_CORRUPT: .* it is truncated/);
    }
  });

  it('rejects a changed byte, and a damaged meta page even without a checksum', async () => {
    const [saved, copied] = [await snapshot({ key: HISTORY }), await database({ key: HISTORY })];
    saved.write('X', saved.indexOf('again'));
    copied.write('X', 4_096 + 40);
    expect(await rejection(saved)).to.match(/^BACKUP_CORRUPT: .* SHA-256 is wrong/);
    expect(await rejection(copied)).to.match(/^BACKUP_CORRUPT: .* meta page/);
  });

  it('rejects a history with a gap, and pages that form a cycle', async () => {
    expect(await rejection(await database({ key: [put(2, 'a', ''), put(4, 'b', '')] }))).to.contain(
      'revision 3 is missing',
    );
    const bytes = await database({ key: [put(2, 'a', 'x'.repeat(3_000)), put(3, 'b', 'x'.repeat(3_000))] });
    const branch = 5;
    bytes.writeBigUInt64LE(BigInt(branch), branch * 4_096 + 24);
    expect(await rejection(bytes)).to.contain('do not form a tree');
  });

  it('identifies a file of another kind', async () => {
    expect(await rejection(Buffer.alloc(0))).to.contain('it is empty');
    expect(await rejection(gzipSync(await snapshot({})))).to.contain('it is compressed');
    expect(await rejection(Buffer.from('{"kvs":[]}'))).to.contain('does not begin like a backup or an etcd snapshot');
    expect(await rejection(await database({ logs: [] }, false))).to.contain('database of another program');
  });

  it('names the data that exceeds a limit', async () => {
    const leases = Array.from({ length: LIMITS.kvLeasesMax - LIMITS.kvClusterLeases + 1 }, (_, at) => lease(at + 1, 9));
    for (const [buckets, cause] of [
      [{ key: [put(2, '\u0000a', '')] }, 'the key "\\u0000a" begins with a zero byte'],
      [{ key: [put(2, 'k'.repeat(4_097), '')] }, 'has 4097 bytes, and the limit is 4096'],
      [{ key: [put(2, 'big', 'v'.repeat(3_000_000))] }, 'the key "big" has a value of 3000000 bytes'],
      [{ meta: [compacted(2 ** 53)] }, 'its revision 9007199254740992 is above'],
      [{ authUsers: [{ key: Buffer.from('u'), value: encodeMessage(USER, { name: 'u'.repeat(513) }) }] }, 'too large'],
      [{ lease: leases }, 'more than 75000 leases'],
    ] as const) {
      expect(await rejection(await database(buckets)))
        .to.match(/^IMPORT_UNSUPPORTED: /)
        .and.to.contain(cause);
    }
  });
});

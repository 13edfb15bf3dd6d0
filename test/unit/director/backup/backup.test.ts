import { createHash } from 'node:crypto';
import { buffer } from 'node:stream/consumers';
import { crc32 } from 'node:zlib';
import { expect } from 'chai';
import { type Clock, type FlotillaError, RpcError } from '../../../../src/base/index.js';
import {
  bufferSource,
  checkBackup,
  openBackup,
  takeBackup,
  tryBackup,
  verifyBackup,
} from '../../../../src/director/backup/backup.js';
import { encodeRequest, type KvCommand, KvMachine, type MetadataStore } from '../../../../src/metadata/index.js';
import { ALL_KEYS } from '../../../../src/metadata/protocol/key-value.js';
import type { LogIndex } from '../../../../src/raft/index.js';
import { systemClock } from '../../../../src/system/index.js';

const CLUSTER = '0123456789abcdef';

function run(machine: KvMachine, command: KvCommand): void {
  machine.apply(1 as LogIndex, [encodeRequest({ command, origin: 'cluster', session: undefined })]);
}

function put(key: string, value: string): KvCommand {
  return { type: 'put', key, value: Buffer.from(value), lease: 0, returnPrevious: false };
}

function storeOf(machine: KvMachine, isReachable = true): MetadataStore {
  const readBarrier = async () => {
    if (!isReachable) throw RpcError.of('NO_LEADER', 'too few directors');
  };
  return { machine, group: { readBarrier } } as unknown as MetadataStore;
}

async function backupOf(machine: KvMachine, isReachable = true, clock: Clock = systemClock): Promise<Buffer> {
  const parts: Uint8Array[] = [];
  for await (const chunk of takeBackup(storeOf(machine, isReachable), CLUSTER, clock)) parts.push(chunk);
  return Buffer.concat(parts);
}

async function* once(bytes: Buffer): AsyncGenerator<Uint8Array> {
  yield bytes;
}

function rejectionOf(bytes: Buffer): string {
  try {
    openBackup(bytes);
  } catch (error) {
    return (error as FlotillaError).code;
  }
  return 'accepted';
}

/** A backup with the given groups and an empty key-value store. */
async function backupWith(states: Readonly<Record<number, string>>): Promise<Buffer> {
  const groups = Object.entries(states).map(([id, text]) => ({ id: Number(id), chunks: once(Buffer.from(text)) }));
  return await buffer(takeBackup(storeOf(new KvMachine(crc32)), CLUSTER, systemClock, groups));
}

describe('director: backup with groups', () => {
  it('has format 1 if there are none', async () => {
    const bytes = await backupWith({});
    expect(bytes.toString('latin1')).to.match(/^flotilla-backup 1 /);
    expect(verifyBackup(bytes)).to.have.all.keys('clusterId', 'revision', 'release');
  });

  it('holds the snapshot of each, also an empty one', async () => {
    const states = { 1: 'five', 2: '', 65535: 'last' };
    const bytes = await backupWith(states);
    expect(bytes.toString('latin1')).to.match(/^flotilla-backup 2 /);
    const found = [...openBackup(bytes).groups].map(([id, snapshot]) => [id, snapshot.toString()]);
    expect(Object.fromEntries(found)).to.deep.equal(states);
    for (const check of [tryBackup, checkBackup]) {
      expect(await check(bufferSource(bytes), crc32)).to.include({ groupCount: 3 });
    }
  });

  it('is rejected when the snapshot of a group is damaged', async () => {
    const bytes = await backupWith({ 1: 'five' });
    bytes.write('nine', bytes.indexOf('five'));
    expect(rejectionOf(bytes)).to.equal('BACKUP_CORRUPT');
  });

  it('is rejected when its table was made invalid and its hash recomputed', () => {
    const rejection = (groupCount: unknown, tableHex: string): string => {
      const line = `flotilla-backup 2 ${JSON.stringify({ clusterId: 'a', revision: 3, groupCount })}\n`;
      const content = Buffer.concat([Buffer.from(`${line}state`), Buffer.from(tableHex, 'hex')]);
      return rejectionOf(Buffer.concat([content, createHash('sha256').update(content).digest()]));
    };
    const row = '0001000000000001';
    expect(rejection(1, row)).to.equal('accepted');
    for (const count of [-1, 0.5, '1', null, 2, 1_000])
      expect(rejection(count, row), `${count}`).to.equal('BACKUP_CORRUPT');
    expect(rejection(2, row + row), 'a group twice').to.equal('BACKUP_CORRUPT');
    expect(rejection(1, '0000000000000001'), 'group 0').to.equal('BACKUP_CORRUPT');
    expect(rejection(1, '0001000000000006'), 'too large').to.equal('BACKUP_CORRUPT');
  });
});

describe('director: backup', () => {
  it('holds what users stored, the rules, the deny list and the owners of leases, and no other record of the cluster', async () => {
    const machine = new KvMachine(crc32);
    for (let at = 0; at < 2_500; at += 1) run(machine, put(`\u0000registry/w${at}`, 'record'));
    run(machine, put('\u0000access/client:web', '[]'));
    run(machine, put('\u0000denied/00', '{}'));
    run(machine, put('\u0000directors/d1', 'record'));
    run(machine, put('\u0000lease-owners/7', '"client:web"'));
    run(machine, put('config/a', 'old'));
    run(machine, put('config/a', 'new'));
    run(machine, put('config/b', 'other'));

    const { header, snapshot } = openBackup(await backupOf(machine));
    const restored = new KvMachine(crc32);
    await restored.restore(once(snapshot));

    expect(header.clusterId).to.equal(CLUSTER);
    const all = { from: '', to: undefined };
    const op = { type: 'range', range: all, limit: 0, revision: 0, keysOnly: false, countOnly: false } as const;
    const items = restored.range(op, 'cluster').items.map(({ key, value }) => [key, Buffer.from(value).toString()]);
    expect(items).to.deep.equal([
      ['\u0000access/client:web', '[]'],
      ['\u0000denied/00', '{}'],
      ['\u0000lease-owners/7', '"client:web"'],
      ['config/a', 'new'],
      ['config/b', 'other'],
    ]);
    expect(restored.compactRevision).to.equal(restored.revision);
    expect(machine.range({ ...op, range: ALL_KEYS, countOnly: true }).count).to.equal(2);
  });

  it('holds no history, which the cluster’s own records are part of', async () => {
    const machine = new KvMachine(crc32);
    for (let at = 0; at < 5_000; at += 1) run(machine, put(`config/${at}`, 'first'));
    run(machine, put('\u0000keys/ticket', 'a key of the cluster'));
    run(machine, put('config/1', 'second'));

    const backup = await backupOf(machine);
    expect(backup.includes('a key of the cluster')).to.equal(false);
    const restored = new KvMachine(crc32);
    await restored.restore(once(openBackup(backup).snapshot));
    expect(restored.historyBytes).to.equal(0);
    expect(restored.keyCount).to.equal(5_000);
  });

  it('does not block the director', async () => {
    const machine = new KvMachine(crc32);
    for (let at = 0; at < 40; at += 1) run(machine, put(`config/${at}`, 'x'.repeat(200_000)));
    let iterations = 0;
    const iteration = () => {
      iterations += 1;
      next = setImmediate(iteration);
    };
    let next = setImmediate(iteration);
    // Each part takes a millisecond on this clock, however fast the machine is.
    let nowMs = 0;
    await backupOf(machine, true, Object.assign(Object.create(systemClock), { nowMs: () => ++nowMs }));
    clearImmediate(next);
    expect(iterations).to.be.at.least(10);
  });

  it('is rejected when it is corrupt, truncated or not a backup', async () => {
    const machine = new KvMachine(crc32);
    run(machine, put('a', 'b'.repeat(5_000)));
    const bytes = await backupOf(machine);
    expect(rejectionOf(bytes)).to.equal('accepted');
    for (const at of [3, 60, 2_000, bytes.length - 1]) {
      const damaged = Buffer.from(bytes);
      damaged.writeUInt8((damaged.readUInt8(at) + 1) % 256, at);
      expect(rejectionOf(damaged), `byte ${at}`).to.equal('BACKUP_CORRUPT');
    }
    for (const size of [0, 10, 100, bytes.length - 40, bytes.length - 1]) {
      expect(rejectionOf(bytes.subarray(0, size)), `${size} bytes`).to.equal('BACKUP_CORRUPT');
    }
    expect(rejectionOf(Buffer.from('hello\nworld'))).to.equal('BACKUP_CORRUPT');
  });

  it('is rejected when its first line was made invalid and its hash recomputed', () => {
    for (const line of ['{"clusterId":', 'null', '{"clusterId":"a","revision":"3"}']) {
      const content = Buffer.from(`flotilla-backup 1 ${line}\n`);
      const hash = createHash('sha256').update(content).digest();
      expect(rejectionOf(Buffer.concat([content, hash])), line).to.equal('BACKUP_CORRUPT');
    }
  });

  it('of a later format is rejected, with the version that can read it', () => {
    const content = Buffer.from('flotilla-backup 9 {"clusterId":"a","revision":3,"release":"9.8.7"}\n');
    const hash = createHash('sha256').update(content).digest();
    expect(() => openBackup(Buffer.concat([content, hash])))
      .to.throw('format 9')
      .with.property('code', 'FORMAT_UNSUPPORTED');
    expect(() => openBackup(Buffer.concat([content, hash]))).to.throw('use Flotilla 9.8.7');
  });

  it('is rejected when a director could not start from it', async () => {
    const content = Buffer.from('flotilla-backup 1 {"clusterId":"a","revision":3}\nno snapshot');
    const bytes = Buffer.concat([content, createHash('sha256').update(content).digest()]);
    const code = await tryBackup(bufferSource(bytes), crc32).catch((error: FlotillaError) => error.code);
    expect(code).to.equal('SNAPSHOT_CORRUPT');
  });

  it('fails when too few directors can be reached to know what was acknowledged', async () => {
    const outcome = await backupOf(new KvMachine(crc32), false).catch((error: RpcError) => error.reason);
    expect(outcome).to.equal('NO_LEADER');
  });
});

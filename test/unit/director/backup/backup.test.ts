import { createHash } from 'node:crypto';
import { crc32 } from 'node:zlib';
import { expect } from 'chai';
import { type Clock, type FlotillaError, RpcError } from '../../../../src/base/index.js';
import { bufferSource, openBackup, takeBackup, tryBackup } from '../../../../src/director/backup/backup.js';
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

describe('director: backup', () => {
  it('holds what users stored, the rules and the deny list, and no other record of the cluster', async () => {
    const machine = new KvMachine(crc32);
    for (let at = 0; at < 2_500; at += 1) run(machine, put(`\u0000registry/w${at}`, 'record'));
    run(machine, put('\u0000access/client:web', '[]'));
    run(machine, put('\u0000denied/00', '{}'));
    run(machine, put('\u0000directors/d1', 'record'));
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

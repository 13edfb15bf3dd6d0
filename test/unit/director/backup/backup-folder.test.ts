import { existsSync, readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { crc32 } from 'node:zlib';
import { expect } from 'chai';
import { type FlotillaError, RpcError } from '../../../../src/base/index.js';
import { takeBackup, verifyBackup } from '../../../../src/director/backup/backup.js';
import { BackupFolder, type BackupFolderOptions } from '../../../../src/director/backup/backup-folder.js';
import { encodeRequest, KvMachine, type MetadataStore } from '../../../../src/metadata/index.js';
import type { LogIndex } from '../../../../src/raft/index.js';
import { systemClock } from '../../../../src/system/index.js';
import { temporaryDirectory } from '../../../support/certs.js';

const CLUSTER = '0123456789abcdef';
const NOON_MS = Date.UTC(2026, 11, 24, 12);
const HOUR_MS = 3_600_000;

/** A backup of a state with one large value. */
function backup(valueBytes = 10): AsyncIterable<Uint8Array> {
  const machine = new KvMachine(crc32);
  const value = Buffer.alloc(valueBytes, 1);
  const command = { type: 'put', key: 'a', value, lease: 0, returnPrevious: false } as const;
  machine.apply(1 as LogIndex, [encodeRequest({ command, origin: 'cluster', session: undefined })]);
  const metadata = { machine, group: { readBarrier: async () => undefined } } as unknown as MetadataStore;
  return takeBackup(metadata, CLUSTER, systemClock);
}

/** A folder at a certain time. */
function folderAt(path: string, more: Partial<BackupFolderOptions> = {}, wallMs = NOON_MS): BackupFolder {
  const clock = { ...systemClock, wallMs: () => wallMs };
  return new BackupFolder({ path, clusterId: CLUSTER, keepCount: 9, keepMs: 0, clock, ...more });
}

describe('a folder of scheduled backups', () => {
  let path: string;
  let folder: BackupFolder;

  beforeEach(() => {
    path = join(temporaryDirectory(), 'backups');
    folder = folderAt(path);
  });

  const names = (): string[] => readdirSync(path).sort();
  const codeOf = (work: Promise<unknown>): Promise<string> =>
    work.then(
      () => 'done',
      (error: FlotillaError) => error.code,
    );

  it('gets files that `restore` accepts, named after the cluster and the time', async () => {
    const { file, sizeBytes } = await folder.write(backup());
    expect(names()).to.deep.equal(['flotilla-01234567-20261224T120000Z.backup']);
    const bytes = readFileSync(file);
    expect(bytes).to.have.lengthOf(sizeBytes);
    expect(verifyBackup(bytes).clusterId).to.equal(CLUSTER);
  });

  it('gets no file that is damaged or incomplete', async () => {
    async function* damaged(): AsyncGenerator<Uint8Array> {
      for await (const chunk of backup(100_000)) {
        if (chunk.length > 1_000) chunk[500] = (chunk[500] ?? 0) ^ 1;
        yield chunk;
      }
    }
    async function* interrupted(): AsyncGenerator<Uint8Array> {
      yield Buffer.from('flotilla-backup 1 {}\n');
      throw RpcError.of('NO_LEADER', 'too few directors');
    }
    expect(await codeOf(folder.write(damaged()))).to.equal('BACKUP_CORRUPT');
    expect(await codeOf(folder.write(interrupted()))).to.equal('UNAVAILABLE');
    expect(names()).to.deep.equal([]);
  });

  it('never fills its disk', async () => {
    const sizeBytes = 2 ** 40;
    let freeBytes = 2 ** 30 + 40 * 2 ** 20;
    let writtenBytes = 0;
    async function* endless(): AsyncGenerator<Uint8Array> {
      for (;;) {
        yield Buffer.alloc(2 ** 20);
        writtenBytes += 2 ** 20;
        freeBytes -= 2 ** 20;
      }
    }
    const spaceOf = async () => ({ freeBytes, sizeBytes });
    const small = folderAt(path, { spaceOf });
    expect(await codeOf(small.write(endless()))).to.equal('DISK_FULL');
    expect(writtenBytes).to.be.above(0);
    expect(freeBytes).to.be.at.least(2 ** 30);
    expect(names()).to.deep.equal([]);
  });

  it('retains the configured number, the newest regardless of age, and all other files', async () => {
    for (let hour = 0; hour < 5; hour += 1) await folderAt(path, {}, NOON_MS + hour * HOUR_MS).write(backup());
    const others = ['notes.txt', 'flotilla-89abcdef-20200101T000000Z.backup'];
    for (const name of others) writeFileSync(join(path, name), '');
    writeFileSync(join(path, 'flotilla-01234567-20261224T110000Z.backup.partial'), 'left by a crash');
    const own = (): string[] => names().filter((name) => !others.includes(name));
    const at = (hour: number): string => `flotilla-01234567-20261224T${hour}0000Z.backup`;

    await folderAt(path, { keepCount: 3 }, NOON_MS + 5 * HOUR_MS).prune();
    expect(own()).to.deep.equal([at(14), at(15), at(16)]);
    await folderAt(path, { keepMs: 2.5 * HOUR_MS }, NOON_MS + 5 * HOUR_MS).prune();
    expect(own()).to.deep.equal([at(15), at(16)]);
    await folderAt(path, { keepMs: HOUR_MS }, NOON_MS + 500 * HOUR_MS).prune();
    expect(own()).to.deep.equal([at(16)]);
    for (const name of others) expect(existsSync(join(path, name)), name).to.equal(true);
  });

  it('that cannot be written to is named in the error', async () => {
    const file = join(temporaryDirectory(), 'file');
    writeFileSync(file, '');
    const wrong = folderAt(join(file, 'folder'));
    const error = await wrong.write(backup()).catch((thrown: FlotillaError) => thrown);
    expect(error).to.have.property('code', 'FILE_UNUSABLE');
    expect(error).to.have.property('message').that.includes(file);
  });
});

import { existsSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect } from 'chai';
import { Prng } from '../../../../src/base/index.js';
import type { DiskFile, Done } from '../../../../src/storage/disk/index.js';
import { temporaryDirectory } from '../../../support/certs.js';
import { losePower } from './lose-power.js';
import { TestDisk } from './test-disk.js';

/** Everything that was written survives. */
const lucky = Object.assign(new Prng(1), { chance: () => false });

describe('the disk of a director under test', () => {
  let dataDir: string;
  const opened: DiskFile[] = [];

  beforeEach(() => {
    dataDir = join(temporaryDirectory(), 'data');
  });

  afterEach(async () => {
    for (const file of opened.splice(0)) await file.close();
  });

  async function keep(opening: Promise<DiskFile>): Promise<DiskFile> {
    const file = await opening;
    opened.push(file);
    return file;
  }

  const contentOf = (name: string): string | undefined => {
    const path = join(dataDir, 'log', name);
    return existsSync(path) ? readFileSync(path, 'utf8') : undefined;
  };

  it('loses what was not synced when the power fails', async () => {
    const files = await new TestDisk(dataDir).directory('log');
    const synced = await keep(files.create('synced'));
    await ended((done) => synced.writeDurably(Buffer.from('kept'), 0, done));
    await ended((done) => synced.write(Buffer.from(' and lost'), 4, done));
    const flushed = await keep(files.create('flushed'));
    await write(flushed, 'flushed');
    await ended((done) => flushed.sync(done));
    await files.syncDirectory();
    const unnamed = await keep(files.create('unnamed'));
    await ended((done) => unnamed.writeDurably(Buffer.from('without a name'), 0, done));
    await files.rename('flushed', 'renamed');
    losePower(dataDir);
    expect(['synced', 'flushed', 'unnamed', 'renamed'].map(contentOf)).to.deep.equal([
      'kept',
      'flushed',
      undefined,
      undefined,
    ]);
  });

  it('may also keep it', async () => {
    const files = await new TestDisk(dataDir).directory('log');
    await write(await keep(files.create('a')), 'written');
    losePower(dataDir, lucky);
    expect(contentOf('a')).to.equal('written');
  });

  it('loses what an earlier process wrote and never synced', async () => {
    const first = await new TestDisk(dataDir).directory('log');
    const file = await keep(first.create('a'));
    await first.syncDirectory();
    await write(file, 'by the first process');
    const second = await new TestDisk(dataDir).directory('log');
    await keep(second.open('a'));
    losePower(dataDir);
    expect(contentOf('a')).to.equal('');
    const third = await new TestDisk(dataDir).directory('log');
    await write(await keep(third.open('a')), 'third');
    const fourth = await keep((await new TestDisk(dataDir).directory('log')).open('a'));
    await ended((done) => fourth.sync(done));
    losePower(dataDir);
    expect(contentOf('a')).to.equal('third');
  });

  it('rejects writes that grow files while it is full', async () => {
    const disk = new TestDisk(dataDir);
    const file = await keep((await disk.directory('log')).create('a'));
    await write(file, '12345678');
    disk.setFreeSpace(2);
    await write(file, 'over');
    await write(file, '1234567890');
    expect(await write(file, '12345678901').catch(({ code }) => code)).to.equal('ENOSPC');
    disk.setFreeSpace(undefined);
    await write(file, '12345678901');
  });
});

function write(file: DiskFile, text: string): Promise<void> {
  return ended((done) => file.write(Buffer.from(text), 0, done));
}

function ended(start: (done: Done) => void): Promise<void> {
  return new Promise((resolve, reject) => start((error) => (error === undefined ? resolve() : reject(error))));
}

import fs from 'node:fs';
import { syncBuiltinESMExports } from 'node:module';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect } from 'chai';
import { replaceFile, writeOnce } from '../../../src/certs/write-files.js';
import { writeAtomically } from '../../../src/cli/output/write-file.js';
import { syncNameOf } from '../../../src/system/index.js';
import { skip } from '../../support/skip.js';

describe('the name of a written file', () => {
  const real = { fsyncSync: fs.fsyncSync, fsync: fs.fsync };
  let root: string;
  /** The entries of each directory at the time of its fsync. */
  let synced: string[][];
  let failure: string | undefined;

  function onSync(fd: number): void {
    const stats = fs.fstatSync(fd);
    if (!stats.isDirectory()) return;
    if (failure !== undefined) throw Object.assign(new Error(failure), { code: failure });
    const paths = ['', ...fs.readdirSync(root, { recursive: true, encoding: 'utf8' })].map((name) => join(root, name));
    synced.push(fs.readdirSync(paths.find((path) => fs.statSync(path).ino === stats.ino)!));
  }

  beforeEach(function () {
    if (process.platform === 'win32') skip(this, 'Windows cannot fsync a directory');
    root = fs.mkdtempSync(join(tmpdir(), 'flotilla-sync-'));
    synced = [];
    failure = undefined;
    fs.fsyncSync = onSync;
    fs.fsync = ((fd, done) => {
      Promise.resolve(fd)
        .then(onSync)
        .then(() => done(null), done);
    }) as typeof fs.fsync;
    syncBuiltinESMExports();
  });

  afterEach(() => {
    fs.fsyncSync = real.fsyncSync;
    fs.fsync = real.fsync;
    syncBuiltinESMExports();
    if (root !== undefined) fs.rmSync(root, { recursive: true, force: true });
  });

  it('is made durable after the rename of a backup or export', async () => {
    await writeAtomically(join(root, 'nightly.backup'), Buffer.from('x'));
    expect(synced).to.deep.equal([['nightly.backup']]);
  });

  it('is made durable for certificates, with the directories that were created for them', () => {
    replaceFile(join(root, 'a/b/deny.txt'), 'x', 0o600);
    expect(synced).to.deep.equal([['b'], ['a'], ['deny.txt']]);
    synced = [];
    writeOnce(join(root, 'a/b/ca.crt'), 'x', 0o600);
    expect(synced).to.deep.equal([['ca.crt', 'deny.txt']]);
  });

  it('needs no fsync where the file system has none, but reports an I/O error', async () => {
    failure = 'EINVAL';
    await syncNameOf(join(root, 'file'));
    failure = 'EIO';
    expect(await syncNameOf(join(root, 'file')).catch((error) => error.code)).to.equal('EIO');
    expect(() => replaceFile(join(root, 'file'), 'x', 0o600)).to.throw('cannot be written (EIO)');
  });
});

import { closeSync, constants, mkdtempSync, openSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect } from 'chai';
import { Prng } from '../../../../src/base/index.js';
import { DirectWrites } from '../../../../src/storage/disk/files/direct-writes.js';
import { toPromise } from '../../../../src/storage/disk/files/file-system.js';
import { NodeFileSystem } from '../../../../src/storage/disk/files/node-file-system.js';
import { writeAll } from '../../../../src/storage/disk/files/write-all.js';

const [PAGE, MiB] = [4096, 1024 * 1024];

describe('storage/disk: writes that bypass the cache of the kernel', () => {
  let dir: string;
  let path: string;
  let expected: Buffer;
  /** Some file systems refuse it. */
  let isDirect: boolean;

  beforeEach(function () {
    if (process.platform !== 'linux') this.skip();
    dir = mkdtempSync(join(tmpdir(), 'flotilla-direct-'));
    path = join(dir, 'file');
    expected = Buffer.alloc(4 * MiB, 0xee);
    writeFileSync(path, expected);
    try {
      closeSync(openSync(path, constants.O_WRONLY | constants.O_DIRECT));
      isDirect = true;
    } catch {
      isDirect = false;
    }
  });
  afterEach(() => {
    if (process.platform === 'linux') rmSync(dir, { recursive: true });
  });

  const open = (write = writeAll) => new DirectWrites(openSync(path, constants.O_RDWR | constants.O_DSYNC), write);

  /** Writes as a log does: `size` bytes, and zeros up to the end of the page. */
  function append(file: Pick<DirectWrites, 'writeDurably'>, at: number, size: number, byte: number): Promise<void> {
    const bytes = Buffer.alloc(Math.ceil((at + size) / PAGE) * PAGE - at).fill(byte, 0, size);
    expected.set(bytes, at);
    return toPromise((done) => file.writeDurably(bytes, at, done));
  }

  it('leave the same bytes as other writes, whatever else changes the file between them (seed 1)', async () => {
    const random = new Prng('1');
    const file = await (await NodeFileSystem.at(dir)).open('file');
    for (let [at, step] = [MiB - 20_000, 1]; step <= 300; step += 1) {
      const size = 1 + random.int(random.int(4) === 0 ? 30_000 : 2_000);
      const kind = random.int(10);
      const other = Buffer.alloc(1 + random.int(50), step);
      if (kind < 2) expected.set(other, at - other.length);
      if (kind === 0) await toPromise((done) => file.write(other, at - other.length, done));
      if (kind === 1) await toPromise((done) => file.writeDurably(other, at - other.length, done));
      await append(file, at, size, step);
      at += size;
    }
    await file.close();
    expect(readFileSync(path).equals(expected)).to.equal(true);
  });

  it('begin behind the first mebibyte, as soon as the page before is known', async () => {
    const positions: number[] = [];
    const file = open((_fd, _bytes, position, done) => {
      positions.push(position);
      done(undefined);
    });
    await append(file, 100, 10_000, 1);
    await append(file, 2 * MiB + 100, 5_000, 2);
    await append(file, 2 * MiB + 5_100, 10, 3);
    await file.close();
    expect(positions).to.deep.equal([100, 2 * MiB + 100, 2 * MiB + (isDirect ? PAGE : 5_100)]);
  });

  it('never go to the file that has got the descriptor of a closed one', async () => {
    const closed = open();
    await closed.close();
    const next = open();
    const failure = await toPromise((done) => closed.writeDurably(Buffer.alloc(10), 0, done)).catch((error) => error);
    await next.close();
    expect(failure).to.have.property('code', 'EBADF');
    expect(readFileSync(path).equals(expected)).to.equal(true);
  });

  for (const code of ['EINVAL', 'EIO']) {
    it(code === 'EIO' ? 'report an error of the disk' : 'go through the cache when the disk refuses them', async () => {
      let calls = 0;
      const file = open((fd, bytes, position, done) => {
        calls += 1;
        if (calls === 2) done(Object.assign(new Error(code), { code }));
        else writeAll(fd, bytes, position, done);
      });
      await append(file, 2 * MiB, 100, 1);
      const failure = await append(file, 2 * MiB + 100, 100, 2).catch((error: Error) => error.message);
      expect(failure).to.equal(code === 'EINVAL' && isDirect ? undefined : code);
      await append(file, 2 * MiB + 100, 100, 2);
      await file.close();
      expect(readFileSync(path).equals(expected)).to.equal(true);
    });
  }
});

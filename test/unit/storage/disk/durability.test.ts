import fs, { constants, existsSync, fstatSync } from 'node:fs';
import { mkdir, mkdtemp, readFile, rm, stat, writeFile } from 'node:fs/promises';
import { syncBuiltinESMExports } from 'node:module';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect } from 'chai';
import { silentLogger } from '../../../../src/base/index.js';
import { openStorage } from '../../../../src/director/open-storage.js';
import type { NodeRuntime } from '../../../../src/node/index.js';
import type { GroupId } from '../../../../src/raft/index.js';
import { toPromise } from '../../../../src/storage/disk/files/file-system.js';
import { NodeFileSystem, repairLog } from '../../../../src/storage/disk/index.js';
import { systemClock, systemRandom } from '../../../../src/system/index.js';
import { addGroup, flip, segmentOf } from './inspection/data-dir.js';

/** Windows has no fsync for directories. */
const SYNCS_DIRECTORIES = process.platform !== 'win32';

describe('storage/disk: durability on real files', () => {
  let dir: string;
  const undo: (() => void)[] = [];
  beforeEach(async () => {
    dir = await mkdtemp(join(tmpdir(), 'flotilla-durable-'));
  });
  afterEach(async () => {
    for (const step of undo.splice(0)) step();
    await rm(dir, { recursive: true, force: true });
  });

  /** Calls `observe` with each file descriptor before it runs `method`. */
  function spyOn(method: 'fsync' | 'fdatasync', observe: (fd: number) => Promise<unknown>): void {
    const original = fs[method];
    const replace = (value: unknown): void => {
      Object.assign(fs, { [method]: value });
      syncBuiltinESMExports();
    };
    replace((fd: number, done: fs.NoParamCallback) => observe(fd).then(() => original(fd, done), done));
    undo.push(() => replace(original));
  }

  function pretend(platform: NodeJS.Platform): void {
    const real = process.platform;
    Object.defineProperty(process, 'platform', { value: platform });
    undo.push(() => Object.defineProperty(process, 'platform', { value: real }));
  }

  async function inodeOf(...path: string[]): Promise<number> {
    return (await stat(join(dir, ...path))).ino;
  }

  for (const [platform, callsDatasync] of [
    ['darwin', true],
    ['win32', true],
    ['linux', constants.O_DSYNC === undefined],
  ] as const) {
    it(`a durable write on ${platform} ${callsDatasync ? 'ends with fdatasync' : 'relies on O_DSYNC'}`, async () => {
      const flushed: string[] = [];
      spyOn('fdatasync', async () => flushed.push(await readFile(join(dir, 'a'), 'utf8')));
      pretend(platform);
      const file = await (await NodeFileSystem.at(dir)).create('a');
      await toPromise((done) => file.writeDurably(Buffer.from('entry'), 0, done));
      expect(flushed).to.deep.equal(callsDatasync ? ['entry'] : []);
      await file.close();
      expect(await readFile(join(dir, 'a'), 'utf8')).to.equal('entry');
    });
  }

  it('a durable write fails when its fdatasync does', async () => {
    const failure = Object.assign(new Error('EIO'), { code: 'EIO' });
    spyOn('fdatasync', () => Promise.reject(failure));
    pretend('darwin');
    const file = await (await NodeFileSystem.at(dir)).create('a');
    expect(await new Promise((resolve) => file.writeDurably(Buffer.from('entry'), 0, resolve))).to.equal(failure);
    await file.close();
  });

  it('no directory gets an fsync on Windows, where it would fail', async () => {
    let syncs = 0;
    spyOn('fsync', async () => (syncs += 1));
    pretend('win32');
    await (await NodeFileSystem.at(join(dir, 'new'))).syncDirectory();
    expect(syncs).to.equal(0);
  });

  for (const existing of ['', 'a/data/groups/0/log']) {
    it(`the path of a log is made durable if ${existing === '' ? 'it is new' : 'a crashed process created it'}`, async () => {
      await mkdir(join(dir, existing), { recursive: true });
      const synced: number[] = [];
      spyOn('fsync', async (fd) => synced.push(fstatSync(fd).ino));
      const runtime = { clock: systemClock, random: systemRandom, logger: silentLogger } as NodeRuntime;
      const storage = await openStorage(join(dir, 'a', 'data'), runtime, { segmentBytes: 65_536 });
      await storage.group(0 as GroupId);
      await storage.close();
      const paths = ['', 'a', 'a/data', 'a/data/groups', 'a/data/groups/0'];
      const parents = await Promise.all(paths.map((path) => inodeOf(path)));
      expect(parents.filter((inode) => synced.includes(inode))).to.deep.equal(SYNCS_DIRECTORIES ? parents : []);
    });
  }

  it('repair makes the move of node.json durable before it moves the logs, and then theirs', async () => {
    await addGroup(dir);
    await writeFile(join(dir, 'node.json'), '{}');
    await flip(segmentOf(dir, 1), 10_000);
    const synced: string[] = [];
    spyOn('fsync', async (fd) => {
      const moved = ['node.json', 'groups'].filter((name) => existsSync(join(dir, 'discarded-1', name)));
      synced.push(`${fstatSync(fd).ino} after ${moved}`);
    });
    await repairLog(dir, { discardDamaged: true });
    const inodes = [await inodeOf(), await inodeOf('discarded-1')];
    const expected = inodes.flatMap((inode) => [`${inode} after node.json`, `${inode} after node.json,groups`]);
    if (SYNCS_DIRECTORIES) expect(synced).to.include.members(expected);
    else expect(synced).to.deep.equal([]);
  });
});

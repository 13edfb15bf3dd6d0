import { execFileSync } from 'node:child_process';
import { mkdir, mkdtemp, open, readdir, rm, utimes, writeFile } from 'node:fs/promises';
import { hostname, tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect } from 'chai';
import { FlotillaError } from '../../../../src/base/index.js';
import { DataDirLock, NodeFileSystem, type ProcessName } from '../../../../src/storage/disk/index.js';
import { systemProcesses } from '../../../../src/storage/disk/lock-holders.js';
import { systemClock, systemRandom } from '../../../../src/system/index.js';
import { rejects } from '../../../support/rejects.js';
import { skip } from '../../../support/skip.js';

describe('storage/disk: data directory lock', () => {
  let directory: string;
  let self: ProcessName;
  beforeEach(async () => {
    directory = await mkdtemp(join(tmpdir(), 'flotilla-lock-'));
    self = await systemProcesses(directory, true).self();
  });
  afterEach(() => rm(directory, { recursive: true, force: true }));

  const acquire = async (path: string): Promise<DataDirLock> => DataDirLock.acquire(await NodeFileSystem.at(path));

  async function refusal(): Promise<FlotillaError | undefined> {
    return acquire(directory).then(
      () => undefined,
      (error: FlotillaError) => error,
    );
  }

  it('is held by one at a time', async () => {
    const lock = await acquire(directory);
    const error = await refusal();
    expect(error).to.be.instanceOf(FlotillaError).with.property('code', 'DATA_DIR_LOCKED');
    expect(error?.message).to.include(`process ${process.pid} on ${hostname()}`);
    await lock.release();
    await (await acquire(directory)).release();
  });

  /** Leaves `LOCK` as a holder with these properties would. By default it is one of 0.2.0, which has no kernel lock. */
  async function leaveLock(properties: object, ageMs = 0): Promise<void> {
    const file = join(directory, 'LOCK');
    await writeFile(file, JSON.stringify({ ...self, host: hostname(), hasKernelLock: undefined, ...properties }));
    await utimes(file, new Date(Date.now() - ageMs), new Date(Date.now() - ageMs));
  }

  describe('on a full disk', () => {
    async function fullDisk(): Promise<NodeFileSystem> {
      const create = () => Promise.reject(Object.assign(new Error('no space left on device'), { code: 'ENOSPC' }));
      return Object.assign(await NodeFileSystem.at(directory), { create });
    }

    it('is held by one at a time, through the kernel', async function () {
      if (process.platform !== 'linux') skip(this, 'only Linux reports the type of a file system');
      await leaveLock({ hasKernelLock: true });
      const lock = await DataDirLock.acquire(await fullDisk());
      expect((await refusal())?.code).to.equal('DATA_DIR_LOCKED');
      await lock.release();
    });

    it('respects a running process without a kernel lock', async () => {
      await leaveLock({});
      const error = await DataDirLock.acquire(await fullDisk()).catch((thrown) => thrown);
      expect(error).to.have.property('code', 'DATA_DIR_LOCKED');
    });

    for (const [where, processes] of [
      ['the kernel has no lock', () => systemProcesses(directory, false)],
      ['the file system is not known to be local', () => systemProcesses('/proc', true)],
    ] as const) {
      it(`fails where ${where}`, async () => {
        const options = { clock: systemClock, random: systemRandom, processes: processes() };
        const error = await DataDirLock.acquire(await fullDisk(), options).catch((thrown) => thrown);
        expect(error).to.have.property('code', 'DISK_FULL');
      });
    }
  });

  it('leaves no file behind', async () => {
    await (await acquire(directory)).release();
    expect(await readdir(directory)).to.deep.equal([]);
  });

  it('holds when somebody removes LOCK, also in a directory with a long path', async () => {
    const deep = join(directory, 'a'.repeat(200), 'b'.repeat(200));
    const lock = await acquire(deep);
    await rm(join(deep, 'LOCK'));
    await rejects(acquire(deep), /is running; stop it/, 'DATA_DIR_LOCKED');
    await lock.release();
  });

  it('holds after a process without kernel locks has tried to take it', async () => {
    const lock = await acquire(directory);
    const module = new URL('../../../../src/storage/disk/kernel-lock.js', import.meta.url);
    const script = `const { takeKernelLock } = await import(${JSON.stringify(module)});
      Object.defineProperty(process, 'platform', { value: 'aix' });
      process.stdout.write(await takeKernelLock(${JSON.stringify(join(directory, 'LOCK.kernel'))}));`;
    expect(String(execFileSync(process.execPath, ['--input-type=module', '-e', script]))).to.equal('unsupported');
    expect((await refusal())?.code).to.equal('DATA_DIR_LOCKED');
    await lock.release();
  });

  it('is taken over from a dead process', async () => {
    for (const dead of [{ pid: 2 ** 30 }, { started: 'another life' }, { boot: 'before' }]) {
      await leaveLock(dead);
      await (await acquire(directory)).release();
    }
  });

  it('is left to a running process without a kernel lock', async () => {
    await leaveLock({});
    expect((await refusal())?.code).to.equal('DATA_DIR_LOCKED');
    expect(await readdir(directory)).to.deep.equal(['LOCK']);
  });

  it('is released only by its holder', async () => {
    const first = await acquire(directory);
    await first.release();
    const second = await acquire(directory);
    await first.release();
    expect(await readdir(directory)).to.deep.equal(['LOCK', 'LOCK.kernel']);
    await second.release();
  });

  it('is left to a holder on another machine, unless no other machine can have the file system', async function () {
    if (process.platform !== 'linux') skip(this, 'only Linux reports the type of a file system');
    const other = { ...self, host: 'elsewhere', boot: 'another' };
    expect(await systemProcesses('/proc', true).isRunning(other), 'not known to be local').to.equal(true);
    expect(await systemProcesses('/dev/shm', true).isRunning(other), 'tmpfs').to.equal(false);
  });

  it('is taken over from a container of 0.2.0 only when its log is closed and it is not starting', async function () {
    if (process.platform !== 'linux') skip(this, 'only Linux has containers');
    await mkdir(join(directory, 'groups/0/log'), { recursive: true });
    const segment = await open(join(directory, 'groups/0/log/0000000000000001.wal'), 'w');
    await leaveLock({ namespace: 'pid:[1]' }, HOUR_MS);
    expect((await refusal())?.code, 'open log').to.equal('DATA_DIR_LOCKED');
    await segment.close();
    await leaveLock({ namespace: 'pid:[1]' }, -HOUR_MS);
    expect((await refusal())?.code, 'starting').to.equal('DATA_DIR_LOCKED');
    await leaveLock({ namespace: 'pid:[1]', host: 'another-container' }, HOUR_MS);
    await (await acquire(directory)).release();
  });

  it('is taken over when a power failure has left it without its content', async () => {
    for (const content of ['', '\0'.repeat(180), '{"pid":17,"host":"he']) {
      await writeFile(join(directory, 'LOCK'), content);
      await (await acquire(directory)).release();
    }
  });

  it('goes to exactly one of many contenders for a stale lock', async () => {
    await leaveLock({ pid: 2 ** 30 });
    const outcomes = await Promise.allSettled([1, 2, 3, 4].map(() => acquire(directory)));
    const locks = outcomes.flatMap((outcome) => (outcome.status === 'fulfilled' ? [outcome.value] : []));
    expect(locks).to.have.length(1);
    await locks[0]?.release();
  });
});

const HOUR_MS = 3_600_000;

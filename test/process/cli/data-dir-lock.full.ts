import { type ChildProcessByStdio, spawn, spawnSync } from 'node:child_process';
import { readFileSync, utimesSync } from 'node:fs';
import { join } from 'node:path';
import type { Readable, Writable } from 'node:stream';
import { expect } from 'chai';
import { initCertificates } from '../../../src/certs/index.js';
import { type Build, RELEASES, releaseBuild } from '../../compat/releases.js';
import { temporaryDirectory } from '../../support/certs.js';
import { OPTIONAL_ADDON } from '../../support/optional-addon.js';
import { skip } from '../../support/skip.js';
import { Started, UNDER_TEST } from './flotilla.js';

describe('containers that share a data directory', function () {
  this.timeout(1_200_000);
  const NAMESPACES = ['--net', '--uts', '--pid', '--fork', '--kill-child', '--mount-proc'];
  const containers: Started[] = [];
  let dir = '';

  before(function () {
    if (spawnSync('unshare', [...NAMESPACES, 'ip', 'link']).status !== 0) skip(this, 'it needs root, unshare and ip');
  });
  beforeEach(async () => {
    dir = temporaryDirectory();
    await initCertificates({ dir, directors: 1, workers: 0 });
  });
  afterEach(async () => {
    for (const { child } of containers) child.kill('SIGKILL');
    await Promise.all(containers.splice(0).map(({ ended }) => ended));
  });

  function run(build: Build, host: string, args: readonly string[]): Started {
    const script = `ip link set lo up && echo ${host} > /proc/sys/kernel/hostname && exec "$@"`;
    const command = [...NAMESPACES, 'sh', '-c', script, 'sh', process.execPath, build.main, ...args];
    const env = { ...process.env, ...OPTIONAL_ADDON };
    const started = new Started(
      spawn('unshare', command, { cwd: dir, env }) as ChildProcessByStdio<Writable, Readable, Readable>,
    );
    containers.push(started);
    return started;
  }

  const DIRECTOR = ['director', '--id', 'd1', '--listen', '127.0.0.1:7401', '--certs', '.', '--data', 'data'];
  const REPAIR = ['wal', 'repair', 'data'];

  async function start(build: Build, host: string): Promise<Started> {
    const director = run(build, host, DIRECTOR);
    await director.sees(/flotilla: ready/);
    return director;
  }

  async function expectLocked(build: Build, host: string, args: readonly string[]): Promise<void> {
    const second = run(build, host, args);
    const isReady = second.sees(/flotilla: ready/).then(
      () => true,
      () => false,
    );
    expect(await isReady, 'a second director runs').to.equal(false);
    expect(second.stderr).to.include('DATA_DIR_LOCKED');
  }

  /** Kills the director itself: `unshare` ends only after it, so its files are closed by then. */
  async function kill({ child, ended }: Started): Promise<void> {
    const children = readFileSync(`/proc/${child.pid}/task/${child.pid}/children`, 'utf8');
    process.kill(Number.parseInt(children, 10), 'SIGKILL');
    await ended;
  }

  it('exclude each other regardless of their names, and take over after a crash', async () => {
    const first = await start(UNDER_TEST, 'same');
    await expectLocked(UNDER_TEST, 'same', DIRECTOR);
    await expectLocked(UNDER_TEST, 'other', REPAIR);
    await kill(first);
    await start(UNDER_TEST, 'new');
  });

  for (const release of Object.keys(RELEASES)) {
    it(`exclude release ${release} in both directions, and take over after its crash`, async function () {
      const old = releaseBuild(this, release);
      const first = await start(old, 'same');
      // A lock from the last few seconds would be attributed to a director that is starting.
      utimesSync(join(dir, 'data', 'LOCK'), 0, 0);
      await expectLocked(UNDER_TEST, 'same', DIRECTOR);
      await expectLocked(UNDER_TEST, 'same', REPAIR);
      await kill(first);
      await start(UNDER_TEST, 'same');
      await expectLocked(old, 'same', DIRECTOR);
      await expectLocked(old, 'same', REPAIR);
    });
  }
});

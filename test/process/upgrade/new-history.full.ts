import { rmSync } from 'node:fs';
import { expect } from 'chai';
import { CURRENT, LATEST_RELEASE, releaseBuild } from '../../compat/releases.js';
import { type Started, until } from '../cli/flotilla.js';
import { FAILOVER_TIMEOUTS } from '../cli/timeouts.js';
import { THIS_VERSION } from './features.js';
import { Site } from './site.js';

describe(`a new history in a cluster with nodes of ${LATEST_RELEASE}`, function () {
  this.timeout(1_200_000);
  let site: Site;

  beforeEach(async function () {
    site = await Site.prepare(this, LATEST_RELEASE, FAILOVER_TIMEOUTS);
  });

  afterEach(async function () {
    await site?.close(this.currentTest);
    await site?.directors.sandbox.clean();
  });

  /** Starts the only director with the command of a build. */
  async function startDirector(main: string, ...flags: readonly string[]): Promise<Started> {
    const { sandbox } = site.directors;
    sandbox.main = main;
    const director = sandbox.start(['director', '--id', 'd1', '--listen', site.directors.address('d1'), ...flags]);
    await director.sees(/^flotilla: ready /m);
    return director;
  }

  /** Starts a worker and a program of a release. Resolves when the program watches its key. */
  async function startUsers(release: string): Promise<Started> {
    await site.start(['w1'], release);
    const program = site.startProgram('follow-program.js', release);
    await program.sees(/^config /m);
    return program;
  }

  async function configure(program: Started, value: string): Promise<void> {
    await site.output(THIS_VERSION, 'kv', 'put', 'config', value);
    await program.sees(new RegExp(`^config ${value}$`, 'm'));
  }

  async function nextToken(program: Started, name: string): Promise<number> {
    program.child.stdin.write(`${name}\n`);
    return Number((await program.sees(new RegExp(`^${name} token (\\d+)\n`, 'm')))[1]);
  }

  /** A new client finds a worker only in the registry of the current history. */
  async function untilWorkerIsRegistered(): Promise<void> {
    await until(async () => (await site.run(THIS_VERSION, 'call', 'calls.echo', '1')).code === 0);
  }

  it('ends the watch of its client at a restore, gives it larger tokens, and keeps its worker', async () => {
    const director = await startDirector(CURRENT.main, '--data', 'data');
    const program = await startUsers(LATEST_RELEASE);
    await configure(program, 'saved');
    await site.output(THIS_VERSION, 'backup', 'cluster.backup');
    await configure(program, 'lost');
    const formerToken = await nextToken(program, 'before');

    await director.signal('SIGKILL');
    rmSync(`${site.dir}/data`, { recursive: true });
    await site.output(THIS_VERSION, 'restore', 'cluster.backup', '--data', 'data');
    await startDirector(CURRENT.main, '--data', 'data');

    await program.sees(/^ended .*\nconfig .*\n/m);
    expect(await nextToken(program, 'after')).to.be.above(formerToken);
    await configure(program, 'new');
    expect(followed(program)).to.deep.equal(['undefined', 'saved', 'lost', 'KV_COMPACTED', 'saved', 'new']);
    await untilWorkerIsRegistered();
  });

  it('keeps a client and a worker of this version working when its director restarts in memory', async function () {
    const { main } = releaseBuild(this, LATEST_RELEASE);
    const director = await startDirector(main);
    const program = await startUsers(THIS_VERSION);
    await configure(program, 'lost');
    const formerToken = await nextToken(program, 'before');

    await director.signal('SIGKILL');
    await startDirector(main);

    await program.sees(/^ended .*\nconfig .*\n/m);
    expect(await nextToken(program, 'after')).to.be.above(formerToken);
    expect(followed(program)).to.deep.equal(['undefined', 'lost', 'KV_COMPACTED', 'undefined']);
    await untilWorkerIsRegistered();
  });
});

/** The values of the key that the program has seen, and the reasons for which its watches have ended. */
function followed({ stdout }: Started): string[] {
  return [...stdout.matchAll(/^(?:config|ended) (.*)$/gm)].map(([, what = '']) => what);
}

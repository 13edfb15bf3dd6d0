import { spawn, spawnSync } from 'node:child_process';
import { mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { getPriority } from 'node:os';
import { dirname, join } from 'node:path';
import { expect } from 'chai';
import { temporaryDirectory } from '../../support/certs.js';
import { PROJECT_ROOT } from '../../unit/project/project-root.js';

/** The test files of a run record events in one log, through which they can also wait for each other. */
const PRELUDE = `
  import { appendFileSync, readFileSync } from 'node:fs';
  import { getPriority } from 'node:os';
  import { setTimeout as sleep } from 'node:timers/promises';
  import { skip } from '${new URL('../../support/skip.js', import.meta.url)}';
  const log = (event) => appendFileSync('events', event + '\\n');
  const count = (event) => readFileSync('events', 'utf8').split('\\n').filter((line) => line === event).length;
  const until = async (event) => { while (count(event) === 0) await sleep(10); };`;

/** A busy loop that ends with its parent, or after a minute of CPU time. */
const SPIN = 'ulimit -t 60; while kill -0 $PPID; do :; done';

const passing = (name: string) => `it('passes', () => log('${name}'));`;
const flaky = (name: string) =>
  `it('is flaky', () => { log('${name}'); if (count('${name}') === 1) throw new Error('first error'); });`;

function run(sources: Record<string, string>, { args = [] as string[], timeout = 120_000, isCi = true } = {}) {
  const cwd = temporaryDirectory();
  const read = (path: string) => readFileSync(join(cwd, path), 'utf8');
  const write = (path: string, text: string) => {
    mkdirSync(dirname(join(cwd, path)), { recursive: true });
    writeFileSync(join(cwd, path), text);
  };
  write('package.json', '{ "type": "module" }');
  write('.mocharc.json', JSON.stringify({ timeout }));
  write('events', '');
  for (const [name, source] of Object.entries(sources)) {
    write(`test/${name}.ts`, '');
    write(`dist/test/${name}.js`, PRELUDE + source);
  }
  const main = join(PROJECT_ROOT, 'dist/test/runner/main.js');
  const env = { ...process.env, CI_STEP_DIR: isCi ? cwd : undefined };
  const outcome = spawnSync(process.execPath, [main, ...args], { cwd, env, encoding: 'utf8', timeout: 170_000 });
  const { status, stdout, stderr } = outcome;
  const events = read('events').trimEnd().split('\n');
  return { end: [status, stdout.trimEnd().split('\n').at(-1)], stdout, stderr, events, read };
}

describe('the test runner', () => {
  it('runs a retryable file again at the end, and lists it with its first error if it then passes', () => {
    const { end, events, read } = run({ 'process/cli/top.test': flaky('a'), 'unit/b.test': passing('b') });
    expect(end).to.deep.equal([0, '2 passed, 0 failed, 0 skipped']);
    expect(events.slice(2)).to.deep.equal(['a']);
    expect(read('totals')).to.equal('2 0 0\n');
    expect(read('retries')).to.match(/^test\/process\/cli\/top.test.ts: is flaky\n +Error: first error/);
  });

  it('retries no other file, even in the folder of a retryable one', () => {
    const folders = ['unit', 'sim', 'process/attack', 'process/cli'];
    const { end, events } = run(Object.fromEntries(folders.map((folder) => [`${folder}/a.test`, flaky(folder)])));
    expect(end).to.deep.equal([1, '0 passed, 4 failed, 0 skipped']);
    expect(events).to.have.members(folders);
  });

  it('fails for a hook that fails twice, a file that does not load or exits, and an unhandled rejection', () => {
    const { end, read } = run({
      'process/cli/top.test': `before(() => { throw new Error('no port'); }); ${passing('hook')}`,
      'unit/load.test': "throw new Error('no module');",
      'unit/exit.test': "it('exits', () => process.exit(0));",
      'unit/rejection.test': "it('rejects', () => void Promise.reject(new Error('no handler')));",
    });
    expect(end).to.deep.equal([1, '1 passed, 4 failed, 0 skipped']);
    for (const text of ['no port', 'no module', 'exited with 0', 'no handler']) {
      expect(read('failures')).to.include(text);
    }
    expect(read('retries')).to.equal('');
  });

  it('fails for a test that never ends, and for a process that hangs in its exit', () => {
    const block = 'Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0)';
    const timeout = 500;
    const endless = run({ 'unit/a.test': "it('waits', (done) => {});" }, { timeout });
    expect(endless.read('failures')).to.match(/waits\n.*Timeout of 500 ms/);
    const hanging = run({ 'unit/a.test': `process.on('exit', () => ${block}); ${passing('a')}` }, { timeout });
    expect(hanging.read('failures')).to.include('had not exited 500 ms after the last test');
    expect([endless.end[0], hanging.end[0]]).to.deep.equal([1, 1]);
  });

  it('does not count the time in which a thread or child process of a deterministic test waits for a core', () => {
    const core = /Cpus_allowed_list:\s*(\d+)/.exec(readFileSync('/proc/self/status', 'utf8'))![1]!;
    const thread = `
      const id = require('node:fs').readlinkSync('/proc/thread-self').split('/').at(-1);
      require('node:child_process').execFileSync('taskset', ['-pc', '${core}', id]);
      require('node:os').setPriority(19);
      require('node:worker_threads').parentPort.postMessage('starved');
      for (;;);`;
    const source = `
      import { spawn } from 'node:child_process';
      import { once } from 'node:events';
      import { Worker } from 'node:worker_threads';
      it('waits for a thread', async () => {
        const worker = new Worker(${JSON.stringify(thread)}, { eval: true });
        await once(worker, 'message');
        await sleep(3_000).finally(() => worker.terminate());
      });
      describe('with its own timeout', function () {
        this.timeout(1_400);
        it('waits for a process', async () => {
          const child = spawn('nice', ['-n', '19', 'taskset', '-c', '${core}', 'sh', '-c', '${SPIN}']);
          await sleep(3_000).finally(() => child.kill('SIGKILL'));
        });
      });`;
    const rival = spawn('taskset', ['-c', core, 'sh', '-c', SPIN]);
    try {
      const { end, stdout } = run({ 'unit/a.test': source }, { timeout: 1_500 });
      expect(end, stdout).to.deep.equal([0, '2 passed, 0 failed, 0 skipped']);
    } finally {
      rival.kill();
    }
  });

  it('fails for a deterministic hook that never ends, and for a test whose child process spins', () => {
    const source = `
      import { spawn } from 'node:child_process';
      describe('a', () => { beforeEach((done) => {}); ${passing('a')} });
      describe('b', () => it('spins', function (done) { this.timeout(100); spawn('sh', ['-c', '${SPIN}']); }));`;
    const { read } = run({ 'unit/a.test': source }, { timeout: 500 });
    expect(read('failures')).to.match(/before each.*Timeout of 500 ms.*spins.*Timeout of 100 ms/s);
  });

  it('runs deterministic tests at low priority only while socket tests run', () => {
    const { events } = run(
      {
        'integration/a.test': "it('a', async () => { log('socket ' + getPriority()); await until('started'); });",
        'unit/a.test': "it('a', async () => { log('during ' + getPriority()); log('started'); await until('done'); });",
        'unit/b.test': "it('b', () => { log('after ' + getPriority()); log('done'); });",
      },
      { args: ['--jobs', '1'] },
    );
    const normal = getPriority();
    expect(events).to.include.members([`socket ${normal}`, `during ${Math.min(normal + 10, 19)}`, `after ${normal}`]);
  });

  it('runs no other socket test alongside chaos or the demo', () => {
    const source = "it('runs', async () => { log('start'); await sleep(300); log('end'); });";
    const sources = { 'process/chaos/a.full': source, 'process/demo/a.full': source, 'process/cli/a.full': source };
    expect(run(sources, { args: ['--tier', 'full'] }).events.join(' ')).to.equal('start end start end start end');
  });

  it('starts the longest files first', () => {
    const folders = ['process/attack', 'process/cli', 'integration/rpc'];
    const sources = Object.fromEntries(folders.map((folder) => [`${folder}/a.full`, passing(folder)]));
    expect(run(sources, { args: ['--tier', 'full', '--jobs', '1'] }).events).to.deep.equal(folders);
  });

  it('lists skipped tests with their reasons, and counts them as failed in CI', () => {
    const source = `
      it('skips', function () { skip(this, 'no hammer'); });
      it('has no body');
      describe('all', () => { before(function () { skip(this, 'no saw'); }); ${passing('a')} });
      describe('each', () => { beforeEach(function () { skip(this, 'no drill'); }); ${passing('b')} });`;
    const { end, stdout } = run({ 'unit/a.test': source }, { isCi: false });
    expect(end).to.deep.equal([0, '0 passed, 0 failed, 4 skipped']);
    expect(stdout).to.match(/no hammer.*no reason given.*no saw.*no drill/s);
    expect(run({ 'unit/a.test': source }).end).to.deep.equal([1, '0 passed, 4 failed, 0 skipped']);
  });

  it('selects tests by path and title, and fails if that leaves none', () => {
    const sources = { 'unit/a.test': passing('a') + flaky('x'), 'sim/b.test': passing('b') };
    expect(run(sources, { args: ['test/unit/', '--grep', 'pass'] }).events).to.deep.equal(['a']);
    expect(run(sources, { args: ['test/unit', '--grep', 'typo'] }).end[0]).to.equal(1);
    const { end, stderr } = run(sources, { args: ['test/unit', 'test/typo'] });
    expect(end[0]).to.equal(2);
    expect(stderr).to.include('test/typo does not exist');
  });
});

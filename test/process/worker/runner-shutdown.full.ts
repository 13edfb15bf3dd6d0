import { spawn } from 'node:child_process';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { text } from 'node:stream/consumers';
import { setTimeout as sleep } from 'node:timers/promises';
import { expect } from 'chai';
import { until } from '../../integration/cluster/support.js';
import { temporaryDirectory } from '../../support/certs.js';
import { isAlive } from '../../support/processes.js';
import { skip } from '../../support/skip.js';

const SOURCES = new URL('../../../src/', import.meta.url);
const LINES = 5_000;

/** Runs a process that loads `code` in a pool, closes the pool and exits immediately. Its stdout is read slowly. */
async function closePool(declare: string, graceMs: number, code: string): Promise<{ stdout: string; stderr: string }> {
  const size = declare === 'inThreads' ? 'threads' : 'processes';
  const folder = temporaryDirectory();
  writeFileSync(
    join(folder, 'handlers.mjs'),
    `import { spawn } from 'node:child_process';
    import { once } from 'node:events';
    import { writeSync } from 'node:fs';
    import { defineService, implement, onRunnerExit, unary } from '${SOURCES}index.js';
    export default implement(defineService('idle', { run: unary() }), { run() {} });
    const program = spawn('sleep', ['600'], { stdio: 'ignore' });
    writeSync(1, program.pid + ' ');
    ${code}`,
  );
  writeFileSync(
    join(folder, 'main.mjs'),
    `import { defineService, unary } from '${SOURCES}rpc/index.js';
    import { systemClock } from '${SOURCES}system/index.js';
    import { HandlerPools, ${declare} } from '${SOURCES}worker/index.js';
    const log = ({ err }, message) => console.error(message, err?.message);
    const pools = new HandlerPools({ clock: systemClock, logger: { warn: log, error: log } });
    const module = new URL('handlers.mjs', import.meta.url);
    await pools.start([${declare}(defineService('idle', { run: unary() }), module, { ${size}: 1, graceMs: ${graceMs} })]);
    // A close can overlap a drain.
    await Promise.race([pools.close(), pools.close()]);
    process.exit();`,
  );
  const child = spawn(process.execPath, [join(folder, 'main.mjs')]);
  const stderr = text(child.stderr);
  let stdout = '';
  for await (const chunk of child.stdout) {
    stdout += chunk;
    await sleep(10);
  }
  const programPid = Number.parseInt(stdout, 10);
  await until(() => !isAlive(programPid));
  return { stdout, stderr: await stderr };
}

for (const declare of ['inThreads', 'inProcesses']) {
  describe(`an idle runner of ${declare}`, () => {
    it('runs its teardowns and exit listeners, and loses no output', async () => {
      const { stdout, stderr } = await closePool(
        declare,
        100_000,
        `const print = (word) => {
          for (let line = 0; line < ${LINES}; line++) console.log(word, 'x'.repeat(200));
        };
        process.on('exit', () => print('listener'));
        onRunnerExit(async () => {
          const [code] = await once(spawn('sleep', ['0.05']), 'exit');
          if (code === 0 && program.signalCode === null) print('teardown');
        });
        onRunnerExit(() => Promise.reject(new Error('no database')));`,
      );
      expect(stderr).to.match(/^the teardown of a \w+ has failed no database\n$/);
      expect([/teardown/g, /listener/g].map((word) => stdout.match(word)?.length)).to.deep.equal([LINES, LINES]);
    });

    it('reports the error of an exit listener', async () => {
      const { stderr } = await closePool(declare, 0, "process.on('exit', () => { throw new Error('no disk'); });");
      expect(stderr).to.include('has crashed during its shutdown no disk');
    });

    it('is killed with its programs if its teardown hangs', async () => {
      const { stderr } = await closePool(declare, 50, 'onRunnerExit(() => { for (;;); });');
      expect(stderr).to.match(/^killing a \w+ whose teardown has not ended within graceMs/);
    });
  });
}

describe('an idle process', () => {
  it('leaves no detached program that a nested thread has started', async function () {
    if (process.platform !== 'linux') skip(this, 'only Linux lists the children of a thread');
    const nested = `const { pid } = require('child_process').spawn('sleep', ['600'], { detached: true, stdio: 'ignore' });
      require('worker_threads').parentPort.postMessage(pid);`;
    const { stderr } = await closePool(
      'inProcesses',
      0,
      `import { Worker } from 'node:worker_threads';
      console.error(String(await once(new Worker(${JSON.stringify(nested)}, { eval: true }), 'message')));`,
    );
    expect(stderr).to.match(/^\d+\n$/);
    await until(() => !isAlive(Number(stderr)));
  });
});

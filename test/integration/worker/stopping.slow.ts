import type { Worker } from 'node:worker_threads';
import { expect } from 'chai';
import type { ThreadOptions } from '../../../src/worker/index.js';
import { endPrograms, Program } from '../../process/examples/program.js';
import { isAlive } from '../../support/processes.js';
import { errorOf, until } from '../cluster/support.js';
import { ThreadCluster } from './thread-cluster.js';

describe('a pool that stops a handler', () => {
  let pool: ThreadCluster;

  beforeEach(async () => {
    pool = await ThreadCluster.start();
  });

  afterEach(async () => {
    await pool.close();
  });

  for (const kind of ['threads', 'processes']) {
    const killsAll: ThreadOptions = kind === 'threads' ? { killPrograms: 'all' } : {};

    it(`kills the programs of a handler that it stops, in ${kind}`, async () => {
      await pool.addWorker({ [kind]: 1, graceMs: 0, ...killsAll });
      for (const how of ['sync', 'detached']) {
        const cancel = new AbortController();
        const call = errorOf(pool.run('startProgram', how, { signal: cancel.signal }));
        const pid = Number((await pool.sees('pid ')).slice(4));
        expect(isAlive(pid)).to.equal(true);
        cancel.abort();
        await Promise.all([call, until(() => !isAlive(pid))]);
      }
    });
  }

  async function cancelBlockedHandler(): Promise<void> {
    const cancel = new AbortController();
    const call = errorOf(pool.run('ignoreSignal', null, { signal: cancel.signal }));
    await pool.sees('ignoring');
    cancel.abort();
    await call;
  }

  it('terminates a blocked thread that ignores a cancellation', async () => {
    const threads: Worker[] = [];
    const onThread = (thread: Worker): void => void threads.push(thread);
    process.on('worker', onThread);
    await pool.addWorker({ threads: 1, graceMs: 0 }).finally(() => process.off('worker', onThread));
    const id = await pool.run('thread');
    const thread = threads.find(({ threadId }) => threadId === id)!;
    await cancelBlockedHandler();
    await until(() => thread.threadId === -1);
    expect(await pool.run('thread')).to.not.equal(id);
  });

  it('kills a blocked process that ignores a cancellation, and which leads its own process group', async () => {
    await pool.addWorker({ processes: 1, graceMs: 0 });
    const pid = (await pool.run('thread')) as number;
    if (process.platform !== 'win32') expect(() => process.kill(-pid, 0)).to.not.throw();
    await cancelBlockedHandler();
    await until(() => !isAlive(pid));
    expect(await pool.run('thread')).to.not.equal(pid);
  });
});

describe('a worker that is killed', () => {
  afterEach(endPrograms);

  it('leaves no blocked process of its pool behind', async () => {
    const worker = new Program('test/integration/worker/killed-worker', []);
    const pid = Number((await worker.until(/runner (\d+)\./))[1]);
    expect(isAlive(pid)).to.equal(true);
    worker.kill('SIGKILL');
    await until(() => !isAlive(pid));
  });
});

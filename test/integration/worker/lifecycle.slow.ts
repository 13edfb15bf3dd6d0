import { fileURLToPath } from 'node:url';
import { expect } from 'chai';
import { loadServices } from '../../../src/cli/serving/load-services.js';
import { Cluster, defineService, implement, inThreads, lifecycle, unary } from '../../../src/index.js';
import { jobs } from '../../../src/jobs/index.js';
import { rejects } from '../../support/rejects.js';
import { Steps } from './lifecycle-handlers.js';

const MODULE = new URL('./lifecycle-handlers.js', import.meta.url);

describe('a worker with lifecycle hooks', () => {
  it('serves a call that is not idempotent right after its start', async () => {
    const Echo = defineService('echo', { read: unary<void, string>() });
    let value = 'unset';
    const hooks = lifecycle('value', { onStart: ({ id }) => (value = id) });
    await using cluster = await Cluster.local({
      workers: 1,
      services: [implement(Echo, { read: () => value }), hooks],
    });
    expect(await (await cluster.client()).service(Echo).read()).to.equal('w1');
  });

  it('fails to start with the cause, and leaves the registry', async () => {
    await using cluster = await Cluster.local({ workers: 0, services: [] });
    const cause = new Error('no model');
    const services = [lifecycle('model', { onStart: () => Promise.reject(cause) })];
    const error = await cluster.addWorker({ services }).catch((thrown) => thrown);
    expect(error).to.include({ code: 'START_HOOK_FAILED', cause });
    expect(error.message).to.match(/^onStart of lifecycle model has failed: no model/);
    expect((await cluster.client()).workers()).to.deep.equal([]);
  });

  it("is rejected if only a pool's module has them", async () => {
    await using cluster = await Cluster.local({ workers: 0, services: [] });
    const services = [inThreads(Steps, MODULE, { threads: 1 })];
    await rejects(cluster.addWorker({ services }), /exports lifecycle marks, but hooks do not run in a pool/);
  });

  for (const flag of ['threads', 'processes']) {
    it(`runs them once in its main thread with --${flag}, and passes a job's progress to the pool`, async () => {
      const services = await loadServices({ service: fileURLToPath(MODULE), [flag]: 2 });
      await using cluster = await Cluster.local({ workers: 0, services });
      const worker = await cluster.addWorker();
      const client = await cluster.client();
      const job = await jobs(client).service(Steps).run(500_000, { backoffMs: 1, fairnessKey: 'key' });
      expect(Buffer.compare(await job.result(), Buffer.alloc(500_000, 2))).to.equal(0);
      await worker.drain();
      const { items } = await client.metadata.range({ prefix: 'marks/' });
      expect(items.map(({ key }) => key)).to.deep.equal(
        ['drain', 'start'].map((hook) => `marks/${hook}/w1/${process.pid}/true`),
      );
    });
  }
});

import { expect } from 'chai';
import { Cluster, type ServerInterceptor, silentLogger } from '../../../src/index.js';
import { jobs } from '../../../src/jobs/index.js';
import { inThreads } from '../../../src/worker/index.js';
import { Till } from './queued-handlers.js';

describe('a job that is not idempotent, in a pool', () => {
  let cluster: Cluster;
  beforeEach(async () => {
    const service = inThreads(Till, new URL('./queued-handlers.js', import.meta.url), { threads: 1 });
    cluster = await Cluster.local({ workers: 0, services: [service], logger: silentLogger });
  });
  afterEach(() => cluster.close());

  it('runs elsewhere after a drain has timed out, but only if it was still waiting for a thread', async () => {
    let arrival = Promise.withResolvers<void>();
    const announce: ServerInterceptor = (next) => (input, context) => {
      arrival.resolve();
      return next(input, context);
    };
    const first = await cluster.addWorker({ interceptors: [announce] });
    const till = jobs(await cluster.client()).service(Till);
    const running = await till.hang();
    await arrival.promise;
    arrival = Promise.withResolvers();
    const waiting = await till.charge();
    await arrival.promise;

    // The worker has the last 25 % of this time to return its jobs.
    await first.drain({ timeoutMs: 4_000 });
    const second = await cluster.addWorker();
    await waiting.result();
    expect((await waiting.status())?.attempts?.map(({ worker }) => worker)).to.deep.equal([second.id]);
    expect(await running.result().catch(({ reason }) => reason)).to.equal('JOB_INTERRUPTED');
  });

  it('fails if its time limit passes while it waits for a thread, and does not start later', async () => {
    await cluster.addWorker();
    const client = await cluster.client();
    const till = jobs(client).service(Till);
    for await (const _ of client.service(Till).occupy()) {
      const job = await till.charge(undefined, { timeoutMs: 50 });
      expect(await job.result().catch(({ reason }) => reason)).to.equal('DEADLINE');
      expect((await job.status())?.state).to.equal('failed');
      break;
    }
    expect(await client.service(Till).charge()).to.equal(1);
  });
});

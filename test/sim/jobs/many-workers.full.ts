import { expect } from 'chai';
import type { NodeClient } from '../../../src/client/index.js';
import { jobCluster } from './job-cluster.js';

describe('jobs on many workers', () => {
  it('wakes all workers, but not all at the same time', async () => {
    const { start, work, run, runs, advance } = await jobCluster();
    for (let count = 0; count < 40; count += 1) start();
    await advance(1_000);
    await run(Promise.all(Array.from({ length: 40 }, () => work.single({ ms: 10_000 }))));
    await advance(500);
    expect(runs).to.have.lengthOf(40);
    expect(runs.at(-1)!.atMs - runs[0]!.atMs).to.be.at.least(15);
  });

  it('wakes a new worker without waiting for the next sweep', async () => {
    const { start, work, run, runs, advance } = await jobCluster();
    await run(work.safe({}));
    start();
    await advance(200);
    expect(runs).to.have.lengthOf(1);
  });

  it('sends a worker nothing about the other workers', async () => {
    const { cluster, start, work, run, runs, advance } = await jobCluster();
    const worker = start();
    await run(work.safe({ ms: 60_000 }));
    await cluster.until(() => runs.length === 1);
    const { jobClient, nodeClient } = worker as unknown as Record<'jobClient' | 'nodeClient', NodeClient>;
    start();
    await advance(1_000);
    expect([jobClient.isReady, nodeClient.isReady]).to.deep.equal([true, false]);
    expect(jobClient.client.workers()).to.deep.equal([]);
    expect((await run(worker.client())).workers()).to.have.lengthOf(2);
  });
});

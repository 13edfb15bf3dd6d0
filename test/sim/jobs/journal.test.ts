import { expect } from 'chai';
import { itemsOf, jobCluster } from './job-cluster.js';

describe('the leader', () => {
  it('stores every job of a submit that needs several rounds of transactions', async () => {
    const { work, run, kill, leader } = await jobCluster('journal', 3);
    const submitted = await run(work.once.all(itemsOf(1_000, { data: new Uint8Array(600) })));
    kill(leader()!);
    const stored = await run(work.once.list({ limit: 1_000 }));
    expect(stored.map(({ id }) => id)).to.deep.equal(submitted.map(({ id }) => id));
  });

  it('reports a missing job only once a majority has confirmed that it still leads', async () => {
    const { work, run, advance, leader } = await jobCluster('journal', 3);
    await run(work.once({}));
    const group = leader()!.group(0);
    const readBarrier = group.readBarrier.bind(group);
    const confirmation = Promise.withResolvers<void>();
    group.readBarrier = async (consistency, options) => {
      if (consistency === 'linearizable') await confirmation.promise;
      return await readBarrier(consistency, options);
    };
    let isAnswered = false;
    const status = work.once
      .get('missing')
      .status()
      .finally(() => {
        isAnswered = true;
      });
    await advance(500);
    expect(isAnswered).to.equal(false);
    confirmation.resolve();
    expect(await run(status)).to.equal(undefined);
  });
});

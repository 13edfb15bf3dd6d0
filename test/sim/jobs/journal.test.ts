import { expect } from 'chai';
import type { Director } from '../../../src/index.js';
import { jobs } from '../../../src/jobs/index.js';
import { itemsOf, jobCluster, Work } from './job-cluster.js';

/** Counts how often a director asks the majority whether it still leads. */
function countBarriers(director: Director): { readonly count: number } {
  const barriers = { count: 0 };
  const group = director.group(0);
  const readBarrier = group.readBarrier.bind(group);
  group.readBarrier = (consistency, options) => {
    if (consistency === 'linearizable') barriers.count += 1;
    return readBarrier(consistency, options);
  };
  return barriers;
}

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

  it('asks for no confirmation after a write that it has proposed during the request', async () => {
    const { work, start, run, leader } = await jobCluster('journal', 3);
    start();
    await run((await run(work.once({}))).result());
    const barriers = countBarriers(leader()!);
    await run((await run(work.once({ ms: 100 }))).result());
    expect(barriers.count).to.equal(0);
  });

  it('asks for a confirmation after a write that it has proposed before the request', async () => {
    const { cluster, directors, work, run, advance, leader } = await jobCluster('journal', 3);
    await cluster.until(() => leader() !== undefined);
    const direct = jobs(cluster.client('c2', directors.indexOf(leader()!) + 1)).service(Work);
    await run(Promise.all([work.once({}), direct.once({})]));
    const followers = directors.filter((director) => director !== leader());
    const barriers = countBarriers(leader()!);
    for (const follower of followers) cluster.pause(follower);
    const submit = direct.once({});
    await advance(20);
    const status = direct.once.get('missing').status();
    await advance(20);
    for (const follower of followers) cluster.resume(follower);
    await run(Promise.all([submit, status]));
    expect(barriers.count).to.equal(1);
  });
});

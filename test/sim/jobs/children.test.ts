import { expect } from 'chai';
import { defineService, implement, unary } from '../../../src/index.js';
import { Families } from '../../../src/jobs/broker/families.js';
import { jobs } from '../../../src/jobs/index.js';
import { rejects } from '../../support/rejects.js';
import { itemsOf, jobCluster, outcomesOf, shared, type Task, Work } from './job-cluster.js';

describe('a job with children', () => {
  async function family(directors = 1, service = Work) {
    const sim = await jobCluster('family', directors);
    await sim.run(sim.operator.admin.setAccess('worker:*', ['call:*']));
    sim.start(1, [], service);
    return sim;
  }
  const TREE = { children: [{ children: [{ ms: 100 }, { ms: 100 }] }, { ms: 100 }] };
  const ENDLESS = { children: [{ children: [{ ms: 1e9 }] }, { ms: 1e9 }] };

  for (const method of ['single', 'ordered'] as const) {
    it(`lends its key and the only slot of ${method} to them, but not to other jobs`, async () => {
      const { work, run, ids, runs } = await family();
      const all = await run(
        work[method].all(
          ['a', 'b'].map((id) => ({ id, input: TREE })),
          { fairnessKey: 'acme' },
        ),
      );
      expect(await run(outcomesOf(all))).to.deep.equal(['succeeded', 'succeeded']);
      expect(ids()).to.equal('a a/0 a/0/0 a/0/1 a/1 b b/0 b/0/0 b/0/1 b/1');
      expect(runs.map(({ context }) => context.fairnessKey)).to.deep.equal(runs.map(() => 'acme'));
      expect((await run(work[method].get('a/0/1').status()))?.parent).to.deep.equal({
        method: `work.${method}`,
        id: 'a/0',
      });
    });
  }

  it('ends when there are more parents than slots', async () => {
    const { work, run } = await family();
    const all = await run(work.safe.all(itemsOf(120, TREE)));
    expect(await run(outcomesOf(all))).to.deep.equal(all.map(() => 'succeeded'));
  });

  it('does not raise the concurrency of another method', async () => {
    const { work, run, runs } = await family();
    await run(
      outcomesOf(await run(work.safe.all(itemsOf(3, { children: [{ ms: 1_000 }], childMethod: 'work.single' })))),
    );
    expect(runs[5]!.atMs - runs[3]!.atMs).to.be.at.least(2_000);
  });

  it('finds them again after its worker has died', async () => {
    const { work, run, advance, runs, kill, start, ids } = await family();
    const job = await run(work.single({ children: [{}, { ms: 5_000 }] }, { id: 'a' }));
    await advance(2_000);
    kill(runs[0]!.worker);
    start();
    await run(job.result());
    expect(ids().split(' ').sort()).to.deep.equal(['a', 'a', 'a/0', 'a/1', 'a/1']);
  });

  for (const action of ['cancel', 'remove'] as const) {
    it(`cancels them and theirs on ${action}(), and cannot submit more`, async () => {
      const { cluster, work, run, advance, runs } = await family();
      const job = await run(work.safe(ENDLESS));
      await cluster.until(() => runs.length === 4);
      await run<unknown>(job[action]());
      await advance(100);
      expect(runs.map(({ context }) => context.signal.reason?.reason)).to.deep.equal(Array(4).fill('JOB_CANCELLED'));
      await rejects(run(work.safe({}, { parent: runs[0]!.context })), /cannot submit children/);
    });
  }

  it('has them cancelled by the next leader, if its own has crashed in between', async () => {
    const { cluster, work, run, runs, kill, leader } = await family(3);
    const job = await run(work.safe(ENDLESS, { id: 'a' }));
    await cluster.until(() => runs.length === 4);
    const { cancelChildren } = Families.prototype;
    Families.prototype.cancelChildren = async () => undefined;
    await run(job.cancel()).finally(() => Object.assign(Families.prototype, { cancelChildren }));
    kill(leader()!);
    await rejects(run(work.safe.get('a/0/0').result()), /cancelled with its parent/);
  });

  it('starts a failed child again in its next attempt, and keeps the results of the others', async () => {
    const { work, run, broken, hooks, ids } = await family();
    hooks.onRun = ({ id, attempt, worker }) => {
      if (id === 'a') broken[attempt === 1 ? 'add' : 'delete'](worker);
    };
    await run((await run(work.safe({ children: [{}, { needsBrowser: true }] }, { id: 'a' }))).result());
    expect(ids()).to.equal('a a/0 a/1 a a/1');
  });

  it('starts a child that is not idempotent again only after retry()', async () => {
    const { work, run, ids } = await family();
    const job = await run(
      work.safe({ children: [{ failures: 1 }], childMethod: 'work.once' }, { id: 'a', attempts: 2 }),
    );
    await run(outcomesOf([job]));
    expect((await run(job.status()))?.error?.child).to.deep.equal({ method: 'work.once', id: 'a/0' });
    await run(job.retry().then(() => outcomesOf([job])));
    expect(ids()).to.equal('a a/0 a a a/0 a');
  });

  it('does not repeat a grandchild that is not idempotent', async () => {
    const { work, run, ids } = await family();
    const task = { children: [{ children: [{ failures: 1 }], childMethod: 'work.once' }] };
    await run(outcomesOf([await run(work.safe(task, { id: 'a' }))]));
    expect(ids()).to.equal('a a/0 a/0/0 a a/0 a a/0');
  });

  it('does not repeat such a child if it has failed after the retry()', async () => {
    const { work, run, ids } = await family();
    const task = { children: [{ failures: 1, ms: 4_000 }], childMethod: 'work.once' };
    const job = await run(work.safe(task, { id: 'a', timeoutMs: 1_500, backoffMs: 100, attempts: 2 }));
    await run(outcomesOf([job]));
    await run(job.retry().then(() => outcomesOf([job])));
    expect(ids()).to.equal('a a/0 a a a');
  });

  it('cancels the grandchildren of a child that has failed', async () => {
    const { work, run, advance } = await family();
    const job = await run(work.safe({ children: [{ children: [{ failures: 1 }, { ms: 1e9 }] }] }, { backoffMs: '1m' }));
    await advance(2_000);
    await run(job.cancel());
    expect((await run(work.safe.list())).map(({ state }) => state).join()).to.equal(
      'cancelled,failed,failed,cancelled',
    );
  });

  it('adopts a waiting shared job that has the id of its child', async () => {
    const { work, run, ids } = await family(1, shared(Work));
    const items = [
      { id: 'a', input: { children: [{}] } },
      { id: 'a/0', input: {} },
    ];
    await run(work.single.configure({ paused: true }));
    const all = await run(work.single.all(items));
    await run(work.single.configure({ paused: false }));
    expect(await run(outcomesOf(all))).to.deep.equal(['succeeded', 'succeeded']);
    expect(ids()).to.equal('a a/0');
  });

  it('does not lend its slot to its siblings', async () => {
    const { work, run, advance, ids } = await family();
    await run(work.once.configure({ paused: true }));
    await run(work.single({ children: Array(5).fill({ children: [{}], childMethod: 'work.once' }) }, { id: 'a' }));
    await advance(5_000);
    expect(ids()).to.equal('a a/0');
  });

  it('gets no more starts for them than any other key', async () => {
    const { work, run, advance, runs } = await family();
    await run(work.single.configure({ paused: true }));
    await run(work.safe({ children: Array(9).fill({}), childMethod: 'work.single' }, { fairnessKey: 'p' }));
    for (const fairnessKey of 'abc') await run(work.single.all(itemsOf(3, {}), { fairnessKey }));
    await advance(1_000);
    await run(work.single.configure({ paused: false }));
    await advance(1_000);
    expect(
      runs
        .slice(1, 13)
        .map(({ context }) => context.fairnessKey)
        .sort()
        .join(''),
    ).to.equal('aaabbbcccppp');
  });

  it('is not blocked by an ordinary job that waits on the worker for its slot', async () => {
    const { cluster, client, run, advance } = await family();
    const sleep = (ms: number) => new Promise<void>((resolve) => cluster.clock.setTimer(ms, resolve));
    const pooled = () => ({ ...unary<number, void>({ concurrency: 1 }), slotGroup: 'pool' });
    const Pool = defineService('pool', { parent: pooled(), child: pooled() });
    const pool = implement(Pool, {
      child: sleep,
      async parent(ms, context): Promise<void> {
        await sleep(ms);
        await (await jobs(context.client).service(Pool).child(1, { id: 'child', parent: context })).result();
      },
    });
    cluster.worker('pool', [pool]);
    const { parent, child } = jobs(client).service(Pool);
    // A job that was returned as busy makes the next one wait on the worker.
    const call = client.service(Pool).child(3_000, { waitForReady: true });
    await advance(1_000);
    const returned = await run(child(1));
    await advance(1_000);
    await run(Promise.all([returned.cancel(), call]));
    await advance(3_000);
    const first = await run(parent(2_000));
    await advance(500);
    expect(await run(outcomesOf([first, await run(child(1))]))).to.deep.equal(['succeeded', 'succeeded']);
  });

  it('fails beyond 16 levels', async () => {
    const { work, run, runs } = await family();
    const chain = (depth: number): Task => (depth === 0 ? {} : { children: [chain(depth - 1)] });
    const error = await run((await run(work.single(chain(17)))).result().catch((thrown: unknown) => thrown));
    expect(error).to.include({ code: 'OUT_OF_RANGE' }).and.to.have.property('failureId');
    expect(runs).to.have.length(17);
  });

  it('also works as a direct call, whose key they inherit', async () => {
    const { client, run, runs, advance } = await family();
    await advance(1_000);
    await run(client.service(Work).safe({ children: [{}] }, { fairnessKey: 'acme' }));
    expect(runs[1]?.context.fairnessKey).to.equal('acme');
  });
});

import { expect } from 'chai';
import * as v from 'valibot';
import { defineService, implement, unary } from '../../../src/index.js';
import { DEFAULT_SETTINGS } from '../../../src/jobs/broker/job-queue.js';
import { Queries } from '../../../src/jobs/broker/queries.js';
import { childrenOf, jobs } from '../../../src/jobs/index.js';
import { JobService } from '../../../src/jobs/protocol/index.js';
import { rejects } from '../../support/rejects.js';
import { replace } from '../mutation.js';
import { itemsOf, jobCluster, outcomesOf, shared, Work } from './job-cluster.js';

describe('a shared job whose handler checks a permission', () => {
  /** `ann` and `bob` have the permission, and the client of `work` does not. */
  async function payroll() {
    const sim = await jobCluster();
    for (const id of ['ann', 'bob']) await sim.run(sim.operator.admin.setAccess(`client:${id}`, ['call:*', 'pay*']));
    sim.start(1, [], shared(Work));
    await sim.advance(1_000);
    const [ann, bob] = ['ann', 'bob'].map((id) => jobs(sim.cluster.client(id)));
    return { ...sim, ann: ann!.service(Work), bob: bob!.service(Work) };
  }

  it('does not run with the permission of its submitter when a client without it retries the job', async () => {
    const { ann, bob, work, run, runs } = await payroll();
    const job = await run(ann.once({ permission: 'payroll' }, { id: 'a', delayMs: '1d' }));
    await run(job.cancel());
    await run(work.once.get('a').retry());
    await rejects(run(job.result()), /client c1 has no right "payroll"/);
    await run(bob.once.get('a').retry());
    await run(job.result());
    expect(runs.map(({ context }) => context.peer.id)).to.deep.equal(['ann']);
  });

  it('is told that it lacks a permission that the retrying client lacks', async () => {
    const { ann, work, run, hooks } = await payroll();
    const answers: boolean[] = [];
    hooks.onRun = ({ context }) => void answers.push(context.peer.may('payroll'));
    const job = await run(ann.once({}, { id: 'a', delayMs: '1d' }));
    await run(job.cancel());
    await run(work.once.get('a').retry());
    await run(job.result());
    await run((await run(ann.once({}))).result());
    expect(answers).to.deep.equal([false, true]);
  });
});

describe('a failed shared job', () => {
  it('shows its input and last attempts to its submitter, the stack to administrators, and neither to others', async () => {
    const { cluster, operator, work, run, start, advance } = await jobCluster();
    start(1, [], shared(Work));
    start(1, [], shared(Work));
    await advance(1_000);
    const input = { ms: 200, failures: 9, data: Buffer.alloc(600) };
    const job = await run(work.safe(input, { id: 'a', attempts: 7, backoffMs: 10 }));
    await run(outcomesOf([job]));
    const { attempts = [] } = (await run(job.status()))!;
    expect(await run(job.input())).to.deep.equal(input);
    expect(attempts.map(({ worker }) => worker).join()).to.be.oneOf(['w1,w2,w1,w2,w1', 'w2,w1,w2,w1,w2']);
    for (const { startedAtMs, endedAtMs, error } of attempts) {
      expect(endedAtMs - startedAtMs).to.be.within(200, 300);
      expect(error).to.deep.equal({
        code: 'INTERNAL',
        reason: 'HANDLER_FAILED',
        message: 'the handler of work.safe failed',
        failureId: error?.failureId,
      });
    }
    const [admin, other] = [operator, cluster.client('other')].map((each) => jobs(each).service(Work).safe.get('a'));
    expect((await run(admin!.status()))?.attempts?.at(-1)?.error?.stack).to.match(/^Error\nat .*job-cluster/);
    expect(await run(admin!.input())).to.deep.equal(input);
    expect(await run(other!.status())).to.not.have.property('attempts');
    await rejects(run(other!.input()), /only client:c1 and administrators/);
  });

  it('names the child that has failed it, and the cause of an exception', async () => {
    const { cluster, operator, run, start } = await jobCluster();
    await run(operator.admin.setAccess('worker:*', ['call:*']));
    const Hooks = defineService('hooks', { send: unary() });
    const send = () => Promise.reject(new TypeError('fetch failed', { cause: new Error('connect ECONNREFUSED') }));
    cluster.worker('hooks', [implement(Hooks, { send })]);
    start();
    const parent = await run(
      jobs(operator)
        .service(Work)
        .once({ children: [{}], childMethod: 'hooks.send' }, { id: 'a' }),
    );
    await run(outcomesOf([parent]));
    const statuses = await run(Promise.all([parent.status(), jobs(operator).service(Hooks).send.get('a/0').status()]));
    expect(statuses.map((status) => status?.attempts?.[0]?.error?.stack?.split('\n', 2))).to.deep.equal([
      ['RpcError', 'at job hooks.send "a/0"'],
      ['TypeError', 'caused by Error: connect ECONNREFUSED'],
    ]);
  });

  it('quotes a rejected input only to its submitter, and in no log or list', async () => {
    const { cluster, client, operator, run, warnings } = await jobCluster();
    const Pay = defineService('pay', { charge: unary({ input: v.number(), shared: true }) });
    cluster.worker('w1', [implement(Pay, { charge: () => 'paid' })]);
    const job = await run(jobs(client).method('pay.charge')('card-number', { id: 'a' }));
    await rejects(run(job.result()), /card-number/);
    const other = jobs(cluster.client('other')).method('pay.charge');
    const views = await run(
      Promise.all([other.get('a').status(), jobs(operator).method('pay.charge').list(), jobs(operator).queues()]),
    );
    for (const view of [...views, warnings])
      expect(JSON.stringify(view)).to.include('was rejected').and.not.include('card-number');
  });
});

describe('the jobs of a fairness key', () => {
  it('are listed, cancelled and retried together', async () => {
    const { work, run } = await jobCluster();
    await run(work.safe.all(itemsOf(3, {}), { fairnessKey: 'b' }));
    await run(work.safe.all(itemsOf(300, {}), { fairnessKey: 'a' }));
    expect((await run(work.safe.list({ fairnessKey: 'a', limit: 2 }))).map(({ sequence }) => sequence)).to.deep.equal([
      4, 5,
    ]);
    await rejects(work.safe.cancelAll({}), /select the jobs by/);
    await rejects(work.safe.cancelAll({ fairnessKey: undefined, state: 'waiting' }), /fairnessKey has no value/);
    expect(await run(work.safe.cancelAll({ fairnessKey: 'a' }))).to.equal(300);
    expect(await run(work.safe.list({ state: 'waiting' }))).to.have.length(3);
    expect(await run(work.safe.retryAll({ fairnessKey: 'a' }))).to.equal(0);
    expect(await run(work.safe.retryAll({ fairnessKey: 'a', state: 'cancelled' }))).to.equal(300);
  });
});

describe('a list of jobs', () => {
  it('has all of them without a limit, and as many as a limit above the size of a page', async () => {
    const { work, run } = await jobCluster();
    for (const count of [1_000, 1_000, 250]) await run(work.safe.all(itemsOf(count, {})));
    const sequences = (await run(work.safe.list())).map(({ sequence }) => sequence);
    expect(sequences).to.deep.equal(Array.from({ length: 2_250 }, (_, at) => at + 1));
    expect((await run(work.safe.list({ after: 10, limit: 1_500 }))).at(-1)?.sequence).to.equal(1_510);
  });

  it('has all children of a job', async () => {
    const { operator, work, run, start, advance } = await jobCluster();
    await run(operator.admin.setAccess('worker:*', ['call:*']));
    await run(work.once.configure({ paused: true }));
    start();
    const parent = await run(work.safe({ children: Array(1_000).fill({}), childMethod: 'work.once' }));
    await advance(2_000);
    expect(await run(childrenOf(parent))).to.have.length(1_000);
  });

  it('continues after jobs that disappear while the leader assembles a page', async () => {
    const { work, run } = await jobCluster();
    const [first] = await run(work.safe.all(itemsOf(3, {})));
    const original = Reflect.get(Queries.prototype, 'first');
    const restore = replace(Queries.prototype, 'first', async function (this: Queries, ...values: unknown[]) {
      const found = await Reflect.apply(original, this, values);
      await first!.remove();
      return found;
    });
    const page = await run(work.safe.list({ limit: 2 })).finally(restore);
    expect(page.map(({ sequence }) => sequence)).to.deep.equal([2, 3]);
  });
});

describe('the settings of a method', () => {
  it('can be read by its callers, but changed only with the permission to configure it', async () => {
    const { cluster, operator, run, advance } = await jobCluster();
    await run(operator.admin.setAccess('client:tenant', ['call:*', 'configure:work.once']));
    await run(operator.admin.setAccess('client:admin', ['call:*', 'administer']));
    await advance(1_000);
    const [tenant, admin] = ['tenant', 'admin'].map((id) => jobs(cluster.client(id)).service(Work));
    for (const settings of [{ paused: true }, { ratePerSecond: 1 }, { keepMs: 30_000 }, { keepCount: 0 }])
      await rejects(run(tenant!.safe.configure(settings)), /access grant client:tenant 'configure:work.safe'/);
    expect(await run(tenant!.safe.configure({}))).to.deep.equal(DEFAULT_SETTINGS);
    expect(await run(tenant!.once.configure({ paused: true }))).to.include({ paused: true });
    await run(admin!.safe.configure({ keepCount: 5 }));
    expect(await run(tenant!.safe.configure({}))).to.include({ keepCount: 5 });
  });
});

describe('a worker', () => {
  it('gets no job of a method that it offers and has not registered', async () => {
    const { cluster, client, work, run } = await jobCluster();
    const worker = cluster.worker('w1');
    await run(work.once({}));
    await cluster.until(() => client.workers().length === 1);
    const { take } = (await run(worker.client())).service(JobService);
    const offers = [{ method: 'work.once', slots: 1, idempotent: true }];
    const request = { instance: client.workers()[0]!.instance, running: [], ending: [], isDraining: false, offers };
    const { session } = await run(take({ ...request, session: '', sequence: 1 }));
    expect((await run(take({ ...request, session, sequence: 2 }))).start).to.deep.equal([]);
  });
});

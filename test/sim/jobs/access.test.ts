import { expect } from 'chai';
import * as v from 'valibot';
import { defineService, implement, serverStream, unary } from '../../../src/index.js';
import { jobs } from '../../../src/jobs/index.js';
import { JobService } from '../../../src/jobs/protocol/index.js';
import { rejects } from '../../support/rejects.js';
import { itemsOf, jobCluster, outcomesOf, Work } from './job-cluster.js';

describe('a job whose handler checks a permission', () => {
  /** `ann` and `bob` have the permission, and the client of `work` does not. */
  async function payroll() {
    const sim = await jobCluster();
    for (const id of ['ann', 'bob']) await sim.run(sim.operator.admin.setAccess(`client:${id}`, ['call:*', 'pay*']));
    sim.start();
    const [ann, bob] = ['ann', 'bob'].map((id) => jobs(sim.cluster.client(id)));
    return { ...sim, all: ann!, ann: ann!.service(Work), bob: bob!.service(Work) };
  }

  it('is shared only with the clients that have it', async () => {
    const { ann, bob, work, run } = await payroll();
    const done = await run(ann.once({ permission: 'payroll' }, { id: 'done' }));
    const bad = await run(ann.once({ permission: 'payroll', failures: 1, error: 'final' }, { id: 'bad' }));
    await run(ann.once({ permission: 'payroll' }, { id: 'later', delayMs: '1d' }));
    await run(outcomesOf([done, bad]));
    const { get } = work.once;
    const requests = [
      get('done').result(),
      get('done').status(),
      get('done').remove(),
      get('bad').result(),
      get('bad').retry(),
      get('later').cancel(),
    ];
    const errors = await run(Promise.all(requests.map((request) => request.catch(({ details }) => details))));
    expect(errors).to.deep.equal(requests.map(() => ({ right: 'payroll' })));
    expect(await run(work.once.retryAll({ state: 'failed' }))).to.equal(0);
    expect(JSON.stringify(await run(work.once.list()))).to.not.include('no such video');
    expect([await run(bob.once.get('done').result()), await run(bob.once.get('later').cancel())]).to.deep.equal([
      '0',
      true,
    ]);
  });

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

  it('is protected while it runs, and after its worker has died', async () => {
    const { ann, work, run, advance, kill, runs } = await payroll();
    const job = await run(ann.once({ permission: 'payroll', ms: 1e9 }, { id: 'a' }));
    await advance(1_000);
    await rejects(run(work.once.get('a').cancel()), /no right "payroll"/);
    kill(runs[0]!.worker);
    await run(outcomesOf([job]));
    await rejects(run(work.once.get('a').remove()), /no right "payroll"/);
  });

  it('hides its progress', async () => {
    const { cluster, all, client, run } = await payroll();
    const Slips = defineService('slips', { print: serverStream<void, string>() });
    const slips = implement(Slips, {
      async *print(_input, { peer }) {
        yield peer.may('payroll') ? 'salary' : 'name';
        await new Promise(() => undefined);
      },
    });
    cluster.worker('printer', [slips]);
    const job = await run(all.service(Slips).print(undefined, { id: 'a' }));
    expect((await run(job.progress().next())).value).to.equal('salary');
    await rejects(run(jobs(client).service(Slips).print.get('a').progress().next()), /permission payroll/);
  });

  it('is left to its submitter if the permission is too long to store', async () => {
    const { ann, bob, run } = await payroll();
    await run((await run(ann.once({ permission: 'pay'.padEnd(200, 'x') }, { id: 'a' }))).result());
    await rejects(run(bob.once.get('a').result()), /permission administer/);
  });
});

describe('a failed job', () => {
  it('shows its input and last attempts to its submitter, the stack to administrators, and neither to others', async () => {
    const { cluster, operator, work, run, start, advance } = await jobCluster();
    start();
    start();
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
    const Pay = defineService('pay', { charge: unary({ input: v.number() }) });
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

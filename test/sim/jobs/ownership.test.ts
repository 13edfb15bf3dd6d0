import { expect } from 'chai';
import { userOf } from '../../../src/http/index.js';
import { type CallContext, defineService, implement, RpcError, unary } from '../../../src/index.js';
import { childrenOf, type Job, jobs, type SubmitOptions } from '../../../src/jobs/index.js';
import { USER_HEADER } from '../../../src/rpc/index.js';
import { rejects } from '../../support/rejects.js';
import { jobCluster, outcomesOf, shared } from './job-cluster.js';

const Bank = defineService('bank', {
  statement: unary<string, string>({ idempotent: true }),
  /** Returns the result of the child `march`. */
  export: unary<SubmitOptions, string>({ idempotent: true }),
  /** These use the jobs of `statement` in a direct call. */
  submit: unary<SubmitOptions, void>(),
  reach: unary<string, string[]>(),
  survey: unary<void, unknown>(),
});

const statementsOf = (context: CallContext) => jobs(context.client).service(Bank).statement;

const HANDLERS = {
  statement(text: string, context: CallContext) {
    if (text === 'fail') throw new RpcError('NOT_FOUND', `no account of ${userOf(context)}`);
    return text;
  },
  export: async (options: SubmitOptions, parent: CallContext) =>
    await (await statementsOf(parent)('rates', { id: 'march', ...options, parent })).result(),
  submit: async (options: SubmitOptions, context: CallContext) => void (await statementsOf(context)('fail', options)),
  reach: (id: string, context: CallContext) => attemptsOn(statementsOf(context).get(id)),
  async survey(_input: unknown, context: CallContext) {
    const [queue] = await jobs(context.client).queues();
    return {
      listed: (await statementsOf(context).list()).map(({ id }) => id),
      failures: queue?.failures.map(({ id }) => id),
      filters: queue?.backlog?.flatMap(({ filter }) => filter ?? []),
      cancelled: await statementsOf(context).cancelAll({ state: 'waiting' }),
    };
  },
};

/** The options with which a gateway calls and submits. */
const as = (user: string) => ({ fairnessKey: user, headers: { [USER_HEADER]: user } });

async function branch(service = Bank, directorCount = 1) {
  const sim = await jobCluster('ownership', directorCount);
  await sim.run(sim.operator.admin.setAccess('worker:*', ['call:*']));
  const startWorker = (id: string, declared = service) => sim.cluster.worker(id, [implement(declared, HANDLERS)]);
  const workers = ['w1', 'w2'].map((id) => startWorker(id));
  await sim.advance(1_000);
  const jobsOf = (id: string) => jobs(sim.cluster.client(id)).service(Bank);
  const resultOf = async (job: Promise<Job<string>>) => await sim.run(job.then((each) => each.result()));
  const clients = { ann: jobsOf('ann'), bob: jobsOf('bob'), admin: jobs(sim.operator).service(Bank) };
  return { ...sim, ...clients, bank: sim.client.service(Bank), workers, startWorker, resultOf };
}

/** The outcomes of all ways to read or change a job, without repetitions: `done`, or the reason of an error. */
async function attemptsOn(job: Job): Promise<string[]> {
  const outcomes = new Set<string>();
  for (const request of [
    () => job.result(),
    () => job.status(),
    () => job.progress().next(),
    () => childrenOf(job),
    () => job.cancel(),
    () => job.retry(),
    () => job.remove(),
  ]) {
    outcomes.add(
      await request().then(
        () => 'done',
        ({ reason }) => reason,
      ),
    );
  }
  return [...outcomes];
}

describe("a client's job", () => {
  for (const delayMs of [0, 60_000]) {
    it(`is closed to other clients and to workers ${delayMs === 0 ? 'after' : 'before'} its run, also under the next leader`, async () => {
      const { ann, bob, admin, bank, run, advance, kill, leader } = await branch(Bank, 3);
      await run(ann.statement('rates', { id: 'a', delayMs }));
      await advance(1_000);
      kill(leader()!);
      await advance(5_000);
      expect(await run(attemptsOn(bob.statement.get('a')))).to.deep.equal(['FORBIDDEN']);
      expect(await run(bank.reach('a'))).to.deep.equal(['FORBIDDEN']);
      await rejects(run(bob.statement.get('a').input()), /declare bank.statement with shared: true/);
      for (const matchBy of ['input', 'id'] as const)
        await rejects(run(bob.statement('rates', { id: 'a', matchBy })), /belongs to another submitter: begin the id/);
      expect(await run(ann.statement('rates', { id: 'a' }))).to.include({ isDuplicate: true });
      expect(await run(attemptsOn(admin.statement.get('a')))).to.deep.equal(['done']);
    });
  }

  it("is in no other client's lists and selections", async () => {
    const { cluster, ann, bob, run } = await branch();
    await run(outcomesOf([await run(ann.statement('fail', as('ann')))]));
    await run(ann.statement('rates', { delayMs: '1d' }));
    expect(await run(bob.statement.list())).to.deep.equal([]);
    expect((await run(jobs(cluster.client('bob')).queues()))[0]?.failures).to.deep.equal([]);
    expect(await run(bob.statement.cancelAll({ state: 'delayed' }))).to.equal(0);
    expect(await run(bob.statement.retryAll({ state: 'failed' }))).to.equal(0);
    expect(await run(ann.statement.list())).to.have.length(2);
  });

  it('is the duplicate of an administrator only by its id, because its handler has seen another caller', async () => {
    const { ann, admin, run, resultOf } = await branch();
    await run(ann.statement('rates', { id: 'a' }));
    await rejects(run(admin.statement('rates', { id: 'a' })), /has another submitter: .*matchBy/);
    expect(await resultOf(admin.statement('other', { id: 'a', matchBy: 'id' }))).to.equal('rates');
  });
});

describe("a user's job", () => {
  it("is no other user's duplicate, even through an administrator's gateway", async () => {
    const { ann, admin, run, resultOf } = await branch();
    for (const [id, gateway] of [['a', ann] as const, ['b', admin] as const]) {
      expect(await resultOf(gateway.statement('rates', { id, ...as('ann') }))).to.equal('rates');
      for (const matchBy of ['input', 'id'] as const)
        await rejects(run(gateway.statement('rates', { id, matchBy, ...as('bob') })), /belongs to another submitter/);
      await rejects(run(gateway.statement('rates', { id })), /has another submitter/);
      expect(await run(gateway.statement.get(id).result())).to.equal('rates');
    }
  });

  it('is open to the handlers of that user on every worker, but not to those of another user or of none', async () => {
    const { bank, run, advance } = await branch();
    await run(bank.submit({ id: 'a' }, { ...as('ann'), filter: 'id=w1' }));
    await run(bank.submit({ id: 'b', filter: 'rack=ann' }, { ...as('ann'), filter: 'id=w1' }));
    await advance(3_000);
    expect(await run(bank.survey(undefined, { ...as('bob'), filter: 'id=w1' }))).to.deep.equal({
      listed: [],
      failures: [],
      filters: [],
      cancelled: 0,
    });
    for (const options of [as('bob'), {}]) {
      expect(await run(bank.reach('a', options))).to.deep.equal(['FORBIDDEN']);
      expect(await run(bank.survey(undefined, options))).to.deep.include({ listed: [], failures: [], cancelled: 0 });
    }
    const own = { ...as('ann'), filter: 'id=w2' };
    expect(await run(bank.survey(undefined, own))).to.deep.include({
      listed: ['a', 'b'],
      failures: ['a'],
      cancelled: 1,
    });
    expect(await run(bank.reach('a', own))).to.deep.equal(['APPLICATION', 'done']);
  });

  for (const matchBy of ['input', 'id'] as const) {
    it(`is no child of another user's parent, by ${matchBy}`, async () => {
      const { ann, run, resultOf } = await branch();
      expect(await resultOf(ann.export({ matchBy }, as('ann')))).to.equal('rates');
      const others = [as('bob'), {}].map((options) => ann.export({ matchBy }, options));
      expect(await run(Promise.all(others).then(outcomesOf))).to.deep.equal(['JOB_ID_CONFLICT', 'JOB_ID_CONFLICT']);
      expect(await resultOf(ann.export({ matchBy }, as('ann')))).to.equal('rates');
    });
  }

  it("is not taken by its id in another client's direct call, if it is a child", async () => {
    const { cluster, ann, run, resultOf } = await branch();
    expect(await resultOf(ann.export({ matchBy: 'id' }))).to.equal('rates');
    const call = cluster.client('bob').service(Bank).export({ matchBy: 'id' }, { waitForReady: true });
    expect(await run(call.catch(({ reason }) => reason))).to.equal('JOB_ID_CONFLICT');
  });

  it('gives its result to a parent that has named the user itself', async () => {
    const { ann, resultOf } = await branch();
    expect(await resultOf(ann.export(as('eve'), as('ann')))).to.equal('rates');
  });
});

describe('a job of a shared method', () => {
  it('is open to all callers of the method, apart from its input', async () => {
    const { ann, bob, bank, run } = await branch(shared(Bank));
    for (const id of 'ab') await run(ann.statement('rates', { id, delayMs: '1m', ...as('ann') }));
    expect(await run(bob.statement('rates', { id: 'a', ...as('bob') }))).to.include({ isDuplicate: true });
    await rejects(run(bob.statement('rates', { id: 'a', headers: { locale: 'de' } })), /the header locale/);
    await rejects(run(bob.statement('rates', { id: 'a', fairnessKey: 'acme' })), /another fairness key/);
    await rejects(run(bob.statement.get('a').input()), /only client:ann and administrators/);
    expect(await run(bob.statement.list())).to.have.length(2);
    expect(await run(attemptsOn(bob.statement.get('a')))).to.deep.equal(['done']);
    expect(await run(bank.reach('b', as('bob')))).to.deep.equal(['done']);
  });

  it('is one child of the parents of all users and clients', async () => {
    const { ann, bob, admin, run } = await branch(shared(Bank));
    const parents = await run(Promise.all([ann.export({ delayMs: '1m' }, as('ann')), bob.export({}, as('bob'))]));
    expect(await run(outcomesOf(parents))).to.deep.equal(['succeeded', 'succeeded']);
    expect(await run(admin.statement.list())).to.have.length(1);
  });

  it("is not cancelled with another client's parent that has waited for it", async () => {
    const { ann, bob, run, advance } = await branch(shared(Bank));
    const own = await run(ann.statement('rates', { id: 'march', delayMs: '1m' }));
    const parent = await run(bob.export({}));
    await advance(5_000);
    expect((await run(own.status()))?.parent?.id).to.equal(parent.id);
    await run(parent.cancel());
    expect(await run(own.result())).to.equal('rates');
  });

  it("follows the workers' definition, whatever a submitter declares", async () => {
    const { cluster, bob, run, advance, workers, startWorker } = await branch();
    const declaring = jobs(cluster.client('ann')).service(shared(Bank));
    await run(declaring.statement('rates', { id: 'a' }));
    const read = () => run(outcomesOf([bob.statement.get('a')]));
    expect(await read()).to.deep.equal(['FORBIDDEN']);
    startWorker('w3', shared(Bank));
    await advance(1_000);
    expect(await read()).to.deep.equal(['FORBIDDEN']);
    for (const worker of workers) await run(worker.drain());
    await advance(1_000);
    expect(await read()).to.deep.equal(['succeeded']);
    startWorker('w4');
    await advance(1_000);
    expect(await read()).to.deep.equal(['FORBIDDEN']);
  });

  it('stays shared without workers, also under the next leader, and so does one whose submitter declares it then', async () => {
    const { cluster, ann, bob, run, advance, workers, kill, leader } = await branch(shared(Bank), 3);
    await run(ann.statement('rates', { id: 'before' }));
    for (const worker of workers) await run(worker.drain());
    await advance(1_000);
    await run(jobs(cluster.client('ann')).service(shared(Bank)).statement('rates', { id: 'declared' }));
    await run(ann.statement('rates', { id: 'undeclared' }));
    kill(leader()!);
    await advance(5_000);
    expect((await run(bob.statement.list())).map(({ id }) => id)).to.deep.equal(['before', 'declared']);
    // A client that takes the method for private must not get a job that another has planted.
    await rejects(run(bob.statement('rates', { id: 'declared' })), /belongs to another submitter/);
  });
});

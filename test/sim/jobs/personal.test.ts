import { expect } from 'chai';
import { userOf } from '../../../src/http/index.js';
import { type CallContext, defineService, implement, RpcError, serverStream, unary } from '../../../src/index.js';
import { childrenOf, type Job, type JobOptions, jobs } from '../../../src/jobs/index.js';
import { USER_HEADER } from '../../../src/rpc/index.js';
import { rejects } from '../../support/rejects.js';
import { jobCluster, outcomesOf } from './job-cluster.js';

interface Request {
  /** What the handler reads: `peer`, `all` headers, or the name of a header. */
  readonly reads?: string;
  readonly fails?: boolean;
  readonly hangs?: boolean;
}

interface Export extends JobOptions {
  readonly child: Request;
  readonly matchBy?: 'id';
}

const Bank = defineService('bank', {
  statement: unary<Request, string>({ idempotent: true }),
  export: unary<Export, string>({ idempotent: true }),
  feed: serverStream<void, string>(),
  fetch: unary<string, string>(),
  errors: unary<void, unknown[]>(),
  cancelAll: unary<void, number>(),
});

const statementsOf = (context: CallContext) => jobs(context.client).service(Bank).statement;

const bank = implement(Bank, {
  statement({ reads, fails, hangs }, { peer, headers }) {
    if (reads === 'all') return Object.keys(headers).join();
    const text = reads === undefined ? 'rates' : `statement of ${reads === 'peer' ? peer.id : headers[reads]}`;
    if (fails) throw new RpcError('NOT_FOUND', text);
    return hangs ? new Promise<string>(() => undefined) : text;
  },
  async export({ child, ...options }, context) {
    return await (await statementsOf(context)(child, { id: 'march', ...options, parent: context })).result();
  },
  async *feed(_input, context) {
    yield `balance of ${userOf(context)}`;
    await new Promise(() => undefined);
  },
  fetch: (id, context) => statementsOf(context).get(id).result(),
  errors: async (_input, context) => (await statementsOf(context).list()).map(({ error }) => error?.message ?? null),
  cancelAll: (_input, context) => statementsOf(context).cancelAll({ state: 'delayed' }),
});

const BY_PEER = { reads: 'peer' };
const BY_USER = { reads: USER_HEADER };
const as = (user: string) => ({ headers: { [USER_HEADER]: user } });

async function branch(directorCount = 1) {
  const sim = await jobCluster('personal', directorCount, { rpc: { propagateHeaders: ['x-tenant', 'x-request-id'] } });
  await sim.run(sim.operator.admin.setAccess('worker:*', ['call:*']));
  for (const id of ['w1', 'w2']) sim.cluster.worker(id, [bank]);
  const as = (id: string) => jobs(sim.cluster.client(id)).service(Bank);
  const resultOf = async (job: Promise<Job<string>>) => await sim.run(job.then((each) => each.result()));
  return { ...sim, ann: as('ann'), bob: as('bob'), admin: jobs(sim.operator).service(Bank), resultOf };
}

/** For each way to read or change a job, `done` or the reason of the error. */
function attemptsOn(job: Job): Promise<string[]> {
  const requests = [
    job.result(),
    job.status(),
    job.progress().next(),
    childrenOf(job),
    job.cancel(),
    job.retry(),
    job.remove(),
  ];
  return Promise.all(
    requests.map((request) =>
      request.then(
        () => 'done',
        ({ reason }) => reason,
      ),
    ),
  );
}

describe('a job whose handler looks at its client', () => {
  it('belongs to that client and to administrators, also under the next leader', async () => {
    const { ann, bob, admin, run, resultOf, kill, leader } = await branch(3);
    await resultOf(ann.statement(BY_PEER, { id: 'a' }));
    kill(leader()!);
    expect(new Set(await run(attemptsOn(bob.statement.get('a'))))).to.deep.equal(new Set(['FORBIDDEN']));
    expect(await run(admin.statement.get('a').result())).to.equal('statement of ann');
    expect(await resultOf(ann.statement(BY_PEER, { id: 'a' }))).to.equal('statement of ann');
  });

  it("is not another client's duplicate, even if that client was first to wait", async () => {
    const { ann, bob, run, resultOf } = await branch();
    await run(ann.statement(BY_PEER, { id: 'a', delayMs: '1m' }));
    await rejects(resultOf(bob.statement(BY_PEER, { id: 'a' })), /permission administer/);
    await rejects(run(bob.statement(BY_PEER, { id: 'a' })), /has another caller/);
    await rejects(resultOf(bob.statement({}, { id: 'a', matchBy: 'id' })), /permission administer/);
  });

  it('shows its error and progress to no other client', async () => {
    const { cluster, ann, bob, run } = await branch();
    await run(outcomesOf([await run(ann.statement({ ...BY_PEER, fails: true }))]));
    const views = await run(Promise.all([bob.statement.list(), jobs(cluster.client('bob')).queues()]));
    for (const view of views) expect(JSON.stringify(view)).to.include('NOT_FOUND').and.not.include('statement of');
    const feed = await run(ann.feed(undefined, { id: 'a', ...as('ann') }));
    expect((await run(feed.progress().next())).value).to.equal('balance of ann');
    await rejects(run(bob.feed.get('a').progress().next()), /permission administer/);
  });

  it('protects the waiting jobs of its method, but not those that have succeeded without looking', async () => {
    const { ann, bob, run, resultOf } = await branch();
    await resultOf(ann.statement({}, { id: 'rates' }));
    await resultOf(bob.statement(BY_PEER));
    const waiting = await run(ann.statement(BY_PEER, { id: 'later', delayMs: '1d' }));
    await rejects(run(bob.statement.get('later').cancel()), /no right "administer"/);
    await run(bob.statement.get('rates').remove());
    expect(await run(waiting.cancel())).to.equal(true);
    await rejects(run(bob.statement.get('later').retry()), /no right "administer"/);
  });

  it('is protected as soon as it has looked', async () => {
    const { ann, bob, run, advance } = await branch();
    await run(ann.statement({ ...BY_PEER, hangs: true }, { id: 'a' }));
    await advance(5_000);
    await rejects(run(bob.statement.get('a').cancel()), /no right "administer"/);
  });

  it('is closed to workers', async () => {
    const { ann, client, run, resultOf } = await branch();
    await resultOf(ann.statement(BY_PEER, { id: 'a' }));
    await rejects(run(client.service(Bank).fetch('a')), /permission administer/);
  });

  it('protects the waiting children of the other running jobs of its method', async () => {
    const { ann, bob, run, advance, resultOf } = await branch();
    await resultOf(ann.export({ child: {} }, as('ann')));
    await run(ann.export({ child: {}, id: 'later', delayMs: '1d' }));
    await advance(5_000);
    await rejects(run(bob.statement.get('later').cancel()), /no right "administer"/);
  });

  it('protects its children', async () => {
    const { ann, bob, run, resultOf } = await branch();
    await resultOf(ann.export({ child: {} }, { id: 'a', ...as('ann') }));
    await run(ann.export.get('a').remove());
    await rejects(run(bob.statement.get('march').result()), /permission administer/);
  });

  it("is open to every worker and to its root's client if it is a child", async () => {
    const { ann, bob, run, resultOf } = await branch();
    const result = await resultOf(ann.export({ child: BY_PEER }));
    const others = await run(
      Promise.all([1, 2, 3, 4].map(async () => (await ann.export({ child: BY_PEER })).result())),
    );
    expect(new Set([...others, await run(ann.statement.get('march').result())])).to.deep.equal(new Set([result]));
    await rejects(run(bob.statement.get('march').result()), /permission administer/);
    await run(ann.statement.get('march').remove());
  });

  it("is not cancelled with another client's parent that has waited for it", async () => {
    const { ann, bob, run, advance, resultOf } = await branch();
    await run(ann.statement(BY_PEER, { id: 'march', delayMs: '1h' }));
    const parent = await run(bob.export({ child: BY_PEER }));
    await advance(5_000);
    await resultOf(ann.statement(BY_PEER));
    await run(parent.cancel());
    expect((await run(ann.statement.get('march').status()))?.state).to.equal('delayed');
  });
});

describe('a job whose handler reads a header', () => {
  for (const header of [USER_HEADER, 'x-tenant']) {
    for (const [when, delayMs] of [
      ['after', 0],
      ['before', 60_000],
    ] as const) {
      for (const matchBy of [undefined, 'id'] as const) {
        it(`is no child of a parent with another ${header} that arrives ${when} its run, by ${matchBy ?? 'input'}`, async () => {
          const { ann, run, advance, resultOf } = await branch();
          const input = { child: { reads: header }, delayMs, ...(matchBy && { matchBy }) };
          const first = await run(ann.export(input, { headers: { [header]: 'ann' } }));
          await advance(5_000);
          const others = [{ [header]: 'bob' }, {}].map((headers) => ann.export(input, { headers }));
          expect(await run(Promise.all(others).then(outcomesOf))).to.deep.equal(['JOB_ID_CONFLICT', 'JOB_ID_CONFLICT']);
          expect(await run(first.result())).to.equal('statement of ann');
          const again = ann.export(input, { headers: { [header]: 'ann', 'x-request-id': '2' } });
          expect(await resultOf(again)).to.equal('statement of ann');
        });
      }
    }
  }

  it('is closed to the handle of a duplicate with another value', async () => {
    const { ann, run, resultOf } = await branch();
    const own = await run(ann.statement(BY_USER, { id: 'a', delayMs: '1m', ...as('ann') }));
    const early = await run(ann.statement(BY_USER, { id: 'a', ...as('bob') }));
    await resultOf(ann.statement(BY_USER, as('eve')));
    await rejects(run(early.cancel()), /other values in headers/);
    expect(await run(own.result())).to.equal('statement of ann');
    expect(new Set(await run(attemptsOn(early)))).to.deep.equal(new Set(['JOB_ID_CONFLICT']));
    await rejects(run(ann.statement(BY_USER, { id: 'a', ...as('bob') })), /has another caller/);
  });

  it('is shared if the header was absent, except with a submit that has it', async () => {
    const { ann, bob, client, run, resultOf } = await branch();
    const result = await resultOf(ann.statement(BY_USER, { id: 'a' }));
    expect(await resultOf(bob.statement(BY_USER, { id: 'a' }))).to.equal(result);
    await rejects(run(ann.statement(BY_USER, { id: 'a', ...as('bob') })), /has another caller/);
    expect(await run(client.service(Bank).fetch('a', as('bob')))).to.equal(result);
  });

  it('is shared if it has listed only tracing headers', async () => {
    const { ann, bob, run, resultOf } = await branch();
    const result = await resultOf(ann.statement({ reads: 'all' }, { id: 'a', headers: { 'x-request-id': '1' } }));
    expect(await run(bob.statement.get('a').result())).to.equal(result);
  });

  it('is closed to a handler that works for another user', async () => {
    const { ann, client, run, advance, resultOf } = await branch();
    await resultOf(ann.export({ child: BY_USER }, as('ann')));
    await run(ann.export({ child: { ...BY_USER, fails: true }, id: 'april' }, as('ann')));
    await advance(5_000);
    await run(ann.export({ child: BY_USER, id: 'may', delayMs: '1d' }, as('ann')));
    await advance(5_000);
    const { fetch, errors, cancelAll } = client.service(Bank);
    expect(await run(fetch('march', as('bob')).catch((error: unknown) => error))).to.include({
      reason: 'JOB_ID_CONFLICT',
    });
    expect(await run(fetch('march', as('ann')))).to.equal('statement of ann');
    expect(await run(errors(undefined, as('bob')))).to.deep.equal([null, null, null]);
    expect(await run(errors(undefined, as('ann')))).to.deep.equal([null, 'statement of ann', null]);
    expect([await run(cancelAll(undefined, as('bob'))), await run(cancelAll(undefined, as('ann')))]).to.deep.equal([
      0, 1,
    ]);
  });

  it('gives its result to a parent that has set the header itself', async () => {
    const { ann, resultOf } = await branch();
    const input = { child: BY_USER, ...as('eve') };
    expect(await resultOf(ann.export(input, as('ann')))).to.equal('statement of eve');
  });

  it("does not pass to another client that reuses its removed root's id", async () => {
    const { ann, bob, run, resultOf } = await branch();
    const input = { child: BY_USER, matchBy: 'id' } as const;
    await resultOf(ann.export(input, { id: 'a', ...as('ann') }));
    await run(ann.export.get('a').remove());
    await rejects(resultOf(bob.export(input, { id: 'a', ...as('bob') })), /other values in headers/);
    await rejects(run(bob.statement.get('march').result()), /permission administer/);
  });
});

describe('a job whose handler ignores its caller', () => {
  it('is shared between users and clients, before and after its run', async () => {
    const { ann, bob, run, resultOf } = await branch();
    const input = { child: {}, delayMs: 60_000 };
    const results = await run(
      Promise.all(
        [ann.export(input, as('ann')), bob.export(input, as('bob'))].map(async (job) => (await job).result()),
      ),
    );
    expect([...results, await resultOf(ann.export(input, as('eve')))]).to.deep.equal(['rates', 'rates', 'rates']);
    await run(ann.statement({}, { id: 'later', delayMs: '1d', ...as('ann') }));
    expect(await run(bob.statement.get('later').cancel())).to.equal(true);
  });
});

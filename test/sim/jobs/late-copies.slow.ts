import { expect } from 'chai';
import { type Director, RpcError } from '../../../src/index.js';
import { JobBroker } from '../../../src/jobs/broker/index.js';
import { jobs } from '../../../src/jobs/index.js';
import type { JobRequest } from '../../../src/jobs/protocol/index.js';
import { holding, holdingFirstCopies } from './held-copies.js';
import { jobCluster, Work } from './job-cluster.js';
import { watching } from './watched-director.js';

type Setup = Awaited<ReturnType<typeof jobCluster>>;

const PAID = { do: [{ put: 'order', value: 'paid' }] };
const OUTDATED = 'the request is outdated';

/** Stores the jobs that {@link writeAll} changes. */
async function prepare({ work, run }: Setup): Promise<void> {
  const stored = await run(work.once.all(['cancel', 'remove', 'retry'].map((id) => ({ id, input: {} }))));
  await run(stored[2]!.cancel());
  await run(work.single({}, { id: 'bulk' }));
}

/** Makes one request of each kind that changes something. */
function writeAll({ work }: Setup): Promise<unknown>[] {
  return [
    work.safe({}),
    work.safe({}, { id: 'paid', transaction: PAID }),
    // They exceed one message.
    work.safe.all(Array.from({ length: 9 }, () => ({ input: { data: new Uint8Array(500_000) } }))),
    work.once.get('cancel').cancel(),
    work.once.get('remove').remove(),
    work.once.get('retry').retry(),
    work.single.cancelAll({ state: 'waiting' }),
    work.once.configure({ paused: true }),
  ];
}

/** Undoes {@link writeAll} through another process with the same certificate. */
async function undoAll({ cluster, operator, run }: Setup): Promise<void> {
  const { safe, once, single } = jobs(cluster.client('c1')).service(Work);
  for (const { id } of await run(safe.list())) await run(safe.get(id).remove());
  await run(operator.metadata.put('order', 'refunded'));
  await run(once({}, { id: 'remove' }));
  await run(Promise.all([once.get('cancel').retry(), once.get('retry').cancel(), single.get('bulk').retry()]));
  await run(once.configure({ paused: false }));
}

async function stateOf({ operator, run }: Setup): Promise<unknown> {
  const { safe, once, single } = jobs(operator).service(Work);
  const stored = (await run(Promise.all([safe.list(), once.list(), single.list()]))).flat();
  const order = (await run(operator.metadata.get('order')))?.text();
  return [stored.map(({ id, state }) => `${id} ${state}`), order, (await run(once.configure({}))).paused];
}

/** What happens while a copy is held. Each returns the leader. */
const EVENTS: Record<string, [directors: number, happen: (setup: Setup) => Promise<Director>]> = {
  'under the same leader': [1, async ({ directors }) => directors[0]!],
  'after the leadership has moved away and back': [
    3,
    async ({ directors, operator, leader, run, advance }) => {
      const first = leader()!;
      for (const { id } of [directors.find((other) => other !== first)!, first]) {
        await run(operator.admin.transferLeadership(id));
        await advance(300);
      }
      return first;
    },
  ],
  'after a restart of the leader': [1, (setup) => replaceLeader(setup, () => setup.cluster.restarted(1, 1))],
  'after a restore': [
    1,
    async (setup) => {
      const backup = await setup.cluster.backup(setup.operator);
      return await replaceLeader(setup, () => setup.cluster.restored(backup));
    },
  ],
};

async function replaceLeader({ directors, kill, run, advance }: Setup, next: () => Promise<Director>) {
  kill(directors[0]!);
  const director = await next();
  await run(director.begin());
  await advance(20_000);
  return director;
}

describe('a late copy of a job request changes nothing', () => {
  for (const [event, [directors, happen]] of Object.entries(EVENTS)) {
    for (const hasFailed of [false, true]) {
      it(`${event}, if its client has ${hasFailed ? 'got an error' : 'sent it again'}`, async () => {
        const setup = await jobCluster('late copies', directors, {}, 1 << 20);
        const { run, advance } = setup;
        await prepare(setup);
        const fail = async (): Promise<void> => {
          const outcomes = await run(Promise.allSettled(writeAll(setup)));
          expect(outcomes.map(({ status }) => status)).not.to.include('fulfilled');
        };
        const deliver = await (hasFailed
          ? holding(fail, () => true)
          : holdingFirstCopies(() => run(Promise.all(writeAll(setup)))));
        await advance(100);
        await undoAll(setup);
        const leader = await happen(setup);
        const before = await stateOf(setup);
        const outcomes = await run(deliver(leader));
        expect(await stateOf(setup)).to.deep.equal(before);
        expect(outcomes.length).to.be.at.least(8);
        expect([...new Set(outcomes)]).to.deep.equal([OUTDATED]);
      });
    }
  }

  it('if a paused follower holds it during two elections', async () => {
    const { cluster, directors, client, watched, work, direct, leader, lead, run, advance } = await watching('relay');
    const [twin, first] = [direct(), leader()!];
    await run(twin.once({}, { id: 'again' }));
    cluster.pause(watched);
    await run(Promise.all([work.once.get('again').remove(), work.once({}, { id: 'paid', transaction: PAID })]));
    await run(Promise.all([twin.once({}, { id: 'again' }), twin.once.get('paid').remove()]));
    await run(client.metadata.put('order', 'refunded'));
    await lead(directors.find((other) => other !== first && other !== watched)!);
    await lead(first);
    cluster.resume(watched);
    await advance(4_000);
    expect((await run(twin.once.list())).map(({ id }) => id)).to.deep.equal(['again']);
    expect((await run(client.metadata.get('order')))?.text()).to.equal('refunded');
  });

  it('if its caller has cancelled it at a follower that is cut off, and sends nothing else', async () => {
    const { work, direct, setLinks, run, advance } = await watching('relay');
    setLinks('cut');
    const caller = new AbortController();
    const submit = work.once({}, { signal: caller.signal }).catch((error: unknown) => error);
    await advance(100);
    caller.abort();
    expect(await run(submit)).to.include({ reason: 'CANCELLED_BY_CALLER' });
    await advance(4_000);
    setLinks('heal');
    await advance(10_000);
    expect(await run(direct().once.list())).to.deep.equal([]);
  });
});

describe("a client's writes to jobs", () => {
  const { handle } = JobBroker.prototype;
  afterEach(() => {
    JobBroker.prototype.handle = handle;
  });

  function recordOperations(): string[] {
    const operations: string[] = [];
    JobBroker.prototype.handle = function (request, ...others) {
      operations.push(request.operation);
      return handle.call(this, request, ...others);
    };
    return operations;
  }

  it('share one request for a session with each leader', async () => {
    const setup = await jobCluster('sessions', 1, {}, 1 << 20);
    const { cluster, work, run } = setup;
    const operations = recordOperations();
    await run(Promise.all([work.once({}), work.once({})]));
    await run(work.once.configure({}));
    expect(operations.splice(0).join(' ')).to.equal('session submit submit configure');
    await replaceLeader(setup, () => cluster.restarted(1, 1));
    // This one is never retried once it may have been executed.
    await run(work.once.all([], { transaction: PAID }));
    await run(work.once.configure({}));
    expect(operations.join(' ')).to.equal('submit session submit configure');
  });

  it('keep the headers of their call while they wait for the session', async () => {
    const { work, runs, start, run } = await jobCluster();
    const headers = { tenant: 'ann' };
    const submit = work.once({}, { headers });
    headers.tenant = 'bob';
    start();
    await run((await run(submit)).result());
    expect(runs[0]?.context.headers.tenant).to.equal('ann');
  });

  it('were not executed if they end while they wait for the session', async () => {
    const { cluster, directors, work, run } = await jobCluster();
    await run(work.once.list());
    cluster.pause(directors[0]!);
    const caller = new AbortController();
    const submits = [caller.signal, undefined].map((signal) => work.once({}, { signal }).catch((error) => error));
    caller.abort();
    const startMs = cluster.clock.nowMs();
    const [cancelled, unanswered] = await run(Promise.all(submits));
    expect(cancelled).to.include({ reason: 'CANCELLED_BY_CALLER', maybeExecuted: false });
    expect(unanswered).to.include({ reason: 'NO_LEADER', maybeExecuted: false });
    expect(cluster.clock.nowMs() - startMs).to.be.at.most(20_000);
  });

  it('are not rejected because a later one is given up', async () => {
    const { cluster, work, run, advance } = await jobCluster();
    await run(work.once.all([]));
    const outcomes: string[] = [];
    JobBroker.prototype.handle = async function (request, ...others) {
      if (request.operation !== 'submit') return await handle.call(this, request, ...others);
      await new Promise<void>((resolve) => cluster.clock.setTimer(1_000, resolve));
      const reply = handle.call(this, request, ...others);
      outcomes.push(
        await reply.then(
          () => 'accepted',
          ({ message }) => message,
        ),
      );
      return await reply;
    };
    const caller = new AbortController();
    const submits = Promise.allSettled([work.once({}, { id: 'kept' }), work.once({}, { signal: caller.signal })]);
    await advance(100);
    caller.abort();
    await run(submits);
    expect(outcomes).to.have.members(['accepted', OUTDATED]);
    expect((await run(work.once.list())).map(({ id }) => id)).to.deep.equal(['kept']);
  });

  it('are applied once if their replies are lost and another client undoes them', async () => {
    const { cluster, work, run } = await jobCluster();
    const theirs = jobs(cluster.client('c1')).service(Work).once;
    await run(work.once({}, { id: 'a' }));
    const cases: [write: () => Promise<unknown>, undo: () => Promise<unknown>][] = [
      [() => work.once.get('a').remove(), () => theirs({}, { id: 'a' })],
      [() => work.once.get('a').cancel(), () => theirs.get('a').retry()],
      [() => work.once.configure({ paused: true }), () => theirs.configure({ paused: false })],
      [() => work.once({}, { id: 'b' }), () => theirs.get('b').remove()],
    ];
    for (const [write, undo] of cases) {
      JobBroker.prototype.handle = async function (...request) {
        JobBroker.prototype.handle = handle;
        await handle.apply(this, request);
        await undo();
        throw RpcError.of('NO_LEADER', 'the reply is lost');
      };
      await run(write());
      expect((await run(theirs.list())).map(({ id, state }) => `${id} ${state}`)).to.deep.equal(['a waiting']);
      expect(await run(theirs.configure({}))).to.include({ paused: false });
    }
  });

  it('are served without a session', async () => {
    const { work, run } = await jobCluster();
    JobBroker.prototype.handle = function (request: JobRequest, ...others) {
      const { sending: _, ...input } = request.input as { readonly sending?: unknown };
      return handle.call(this, { ...request, input: { ...input, copy: 1 } }, ...others);
    };
    expect(await run((await run(work.once({}))).cancel())).to.equal(true);
    expect(await run(work.once.configure({ paused: true }))).to.include({ paused: true });
  });
});

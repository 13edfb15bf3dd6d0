import { expect } from 'chai';
import * as v from 'valibot';
import { type Actor, defineActor, implementActor } from '../../../src/actors/index.js';
import { batched, type CallContext, defineService, implement, RpcError, unary } from '../../../src/index.js';
import { JobBroker } from '../../../src/jobs/broker/index.js';
import { type JobCaller, jobOf, jobs } from '../../../src/jobs/index.js';
import { rejects } from '../../support/rejects.js';
import { jobCluster, Work } from './job-cluster.js';

describe('a durable job', () => {
  it('outlives its caller, waits for a worker, and runs once per id in the name of its submitter', async () => {
    const { cluster, client, operator, directors, work, run, advance, start, runs } = await jobCluster();
    const options = { id: 'ä/1', headers: { tenant: 'a' }, fairnessKey: 'a' };
    await run(work.once({ data: new Uint8Array(5_000) }, options));
    await run(work.once({ data: new Uint8Array(5_000) }, options));
    cluster.kill(client);
    await advance(3_000);
    expect(directors[0]!.status().queues?.[0]).to.include({ method: 'work.once', waiting: 1, slots: 0 });
    start();
    expect(await run(jobs(operator).service(Work).once.get('ä/1').result())).to.equal('0');
    expect(
      runs.map(({ id, context }) => [id, context.peer.id, context.headers.tenant, context.fairnessKey]),
    ).to.deep.equal([['ä/1', 'c1', 'a', 'a']]);
    await advance(2_000);
    expect(directors[0]!.status().queues?.filter(({ waiting, busySlots }) => waiting + busySlots > 0)).to.deep.equal(
      [],
    );
  });

  it('has the input that a generator has yielded to all(), even if it then changes that object', async () => {
    const { work, run } = await jobCluster();
    function* items() {
      for (const input = { ms: 1 }; input.ms <= 2; input.ms++) yield { input };
    }
    const submitted = await run(work.once.all(items()));
    expect(await run(Promise.all(submitted.map((job) => job.input())))).to.deep.equal([{ ms: 1 }, { ms: 2 }]);
  });

  it('has a version 7 UUID by default, which begins with the time', async () => {
    const { work, run } = await jobCluster();
    const beforeMs = Date.now();
    const { id } = await run(work.once({}));
    expect(id).to.match(/^[\da-f]{8}-[\da-f]{4}-7[\da-f]{3}-[89ab][\da-f]{3}-[\da-f]{12}$/);
    expect(Number.parseInt(id.replace('-', '').slice(0, 12), 16)).to.be.within(beforeMs, Date.now());
  });

  it('starts by priority, then round-robin by key, and not before its time or on another worker than its filter allows', async () => {
    const { work, run, advance, start, ids } = await jobCluster();
    const items = [
      { id: 'later', delayMs: '5s' },
      { id: 'w2', filter: 'name=w2' },
      { id: 'low', priority: 'low' },
      ...['a1', 'a2', 'a3', 'b1', 'b2'].map((id) => ({ id, fairnessKey: id[0] })),
      { id: 'high', priority: 'high' },
    ] as const;
    await run(work.single.all(items.map((item) => ({ input: { ms: 10 }, ...item }))));
    start();
    await advance(4_900);
    expect(ids()).to.equal('high a1 b1 a2 b2 a3 low');
    await advance(200);
    start();
    await advance(1_000);
    expect(ids()).to.match(/low later w2$/);
  });

  it('keeps the order of a key with a limit of 1 across workers and retries', async () => {
    const { work, run, start, ids } = await jobCluster();
    start();
    start();
    const all = await run(
      work.ordered.all(
        ['1', '2', '3'].map((id) => ({ id, input: { ms: 100, failures: Number(id === '2') } })),
        { fairnessKey: 'a' },
      ),
    );
    await run(all[2]!.result());
    expect(ids()).to.equal('1 2 2 3');
  });

  it('is retried with backoff, and shows an exception only to administrators', async () => {
    const { operator, work, run, start, runs } = await jobCluster();
    start();
    const job = await run(work.safe({ failures: 9 }, { id: 'a' }));
    await rejects(run(job.result()), /handler of work.safe failed/);
    expect(runs.slice(1).map(({ atMs }, at) => Math.floor((atMs - runs[at]!.atMs) / 1_000))).to.deep.equal([1, 2]);
    expect((await run(job.status()))?.error?.cause).to.equal(undefined);
    expect((await run(jobs(operator).queues()))[0]?.failures[0]?.error?.cause).to.equal('no space');
    expect(await run(job.retry())).to.equal(true);
    await rejects(run(job.result()), /failed/);
    expect(runs).to.have.length(6);
  });

  it('is retried only if its error and its method allow that', async () => {
    const { work, run, start, advance, ids } = await jobCluster();
    start();
    const final = await run(work.safe({ failures: 1, error: 'final' }, { id: 'final' }));
    await run(work.once({ failures: 1 }, { id: 'once' }));
    await run(work.once({ failures: 1, error: 'unexecuted' }, { id: 'unexecuted' }));
    await advance(5_000);
    expect(ids().split(' ')).to.have.members(['final', 'once', 'unexecuted']);
    expect(await run(final.result().catch((error) => error))).to.deep.include({
      code: 'NOT_FOUND',
      details: { video: 7 },
    });
  });

  it('ends at its time limit, even if it ignores its signal', async () => {
    const { work, run, start, runs } = await jobCluster();
    start();
    const job = await run(work.once({ ms: 1e9, ignoresSignal: true }, { timeoutMs: '2s' }));
    await rejects(run(job.result()), /more than 2000 ms/);
    expect([(await run(job.status()))?.state, runs[0]?.context.signal.aborted]).to.deep.equal(['interrupted', true]);
  });

  it('does not succeed with what its handler returns after the time limit', async () => {
    const { work, run, start } = await jobCluster();
    start();
    const job = await run(work.safe({ ms: 3_000, ignoresSignal: true }, { timeoutMs: '2s', attempts: 1 }));
    await rejects(run(job.result()), /more than 2000 ms/);
  });

  it('is retried after a cancellation only when its handler has ended', async () => {
    const { work, run, start, advance, runs } = await jobCluster();
    start();
    const job = await run(work.once({ ms: 3_000, ignoresSignal: true }));
    await advance(500);
    expect(
      await run(
        job
          .cancel()
          .then(() => job.retry())
          .then(() => job.result()),
      ),
    ).to.equal('1');
    expect(runs[1]!.atMs - runs[0]!.atMs).to.be.at.least(3_000);
  });

  it('is cancelled while it waits or runs, and holds its key until its handler ends', async () => {
    const { work, run, start, advance, runs, ids } = await jobCluster();
    start();
    start();
    const items = ['1', '2', '3'].map((id) => ({ id, input: { ms: 3_000, ignoresSignal: true } }));
    const [first, second, third] = await run(work.ordered.all(items, { fairnessKey: 'a' }));
    await advance(1_000);
    expect(await run(Promise.all([first!.cancel(), second!.cancel()]))).to.deep.equal([true, true]);
    await advance(500);
    expect([ids(), runs[0]?.context.signal.aborted]).to.deep.equal(['1', true]);
    await run(third!.result());
    await rejects(run(first!.result()), /was cancelled/);
    expect([ids(), await run(third!.cancel()), await run(third!.retry())]).to.deep.equal(['1 3', false, false]);
  });

  it('reports the messages of a stream as progress, and the last one as its result', async () => {
    const { work, run, start } = await jobCluster();
    start();
    const job = await run(work.steps(3));
    const follow = async () => {
      const steps: number[] = [];
      for await (const step of job.progress()) steps.push(step);
      return steps;
    };
    expect([await run(follow()), await run(follow()), await run(job.result())]).to.deep.equal([[1, 2, 3], [3], 3]);
  });

  it('follows the pause, the rate limit and the retention of its method', async () => {
    const { work, run, start, advance, runs } = await jobCluster();
    start();
    await run(work.safe.configure({ paused: true, ratePerSecond: 4, keepCount: 2, keepMs: '1m' }));
    await run(
      work.safe.all(
        Array.from({ length: 10 }, (_, id) => ({
          id: `${id}`,
          input: id === 0 ? { failures: 1, error: 'final' } : {},
        })),
      ),
    );
    await advance(2_000);
    expect(runs).to.have.length(0);
    await run(work.safe.configure({ paused: false }));
    await advance(1_200);
    expect(runs).to.have.length(5);
    const listed = async (options = {}) => (await run(work.safe.list(options))).map(({ id }) => id).join();
    expect(await listed({ state: 'succeeded', after: 2, limit: 2 })).to.equal('2,3');
    await advance(35_000);
    expect(await listed()).to.equal('0,8,9');
    await advance(30_000);
    await rejects(run(work.safe.get('9').result()), /is no longer kept/);
  });

  it('is stored with its transaction, or not at all', async () => {
    const { client, work, run } = await jobCluster();
    const transaction = { if: [{ key: 'order', exists: false }], do: [{ put: 'order', value: 'paid' }] };
    await run(Promise.all([work.once({}, { id: 'a', transaction }), work.once({}, { id: 'a', transaction })]));
    await rejects(run(work.once({}, { id: 'b', transaction })), /condition of the transaction does not hold/);
    for (const step of [{ delete: { prefix: '' } }, { put: '\u0000jobs/leader', value: '' }]) {
      await rejects(run(work.once({}, { transaction: { do: [step] } })), /single keys|reserved/);
    }
    expect([(await run(work.once.list())).length, (await run(client.metadata.get('order')))?.version]).to.deep.equal([
      1, 1,
    ]);
  });

  it('applies the transaction of a submit without jobs', async () => {
    const { client, work, run } = await jobCluster();
    const put = (value: string) => ({ do: [{ put: 'order', value }] });
    await run(work.once.list());
    await run(work.once.all([], { transaction: put('open') }));
    expect((await run(client.metadata.get('order')))?.version).to.equal(1);
  });

  it('does not repeat the transaction of a submit without jobs after a lost reply', async () => {
    const { client, work, run } = await jobCluster();
    await run(work.once.all([]));
    const { handle } = JobBroker.prototype;
    JobBroker.prototype.handle = async function (...request) {
      JobBroker.prototype.handle = handle;
      await handle.apply(this, request);
      throw RpcError.of('NO_LEADER', 'the leader has changed');
    };
    const submit = work.once.all([], { transaction: { do: [{ put: 'order', value: 'paid' }] } });
    expect(await run(submit.catch((error) => error))).to.include({ reason: 'NO_LEADER', maybeExecuted: true });
    expect((await run(client.metadata.get('order')))?.version).to.equal(1);
  });

  it('says whether its submit was a duplicate, and a repeated request is none', async () => {
    const { client, work, run } = await jobCluster();
    await run(work.once({}, { id: 'a' }));
    const unary: JobCaller['unary'] = (...call) => client.unary(...call).then(() => client.unary(...call));
    const repeating = jobs({ unary } as JobCaller).service(Work);
    const all = await run(repeating.once.all(['a', 'b', 'b'].map((id) => ({ id, input: {} }))));
    expect(all.map(({ isDuplicate }) => isDuplicate)).to.deep.equal([true, false, true]);
  });

  it('knows its last attempt, and warns once that attempts need an idempotent method', async () => {
    const { work, run, start, advance, runs, warnings } = await jobCluster();
    start();
    await run((await run(work.safe({ failures: 1 }, { attempts: 2 }))).result());
    await run(work.once.all([{ input: {} }, { input: {} }], { attempts: 8 }));
    await advance(1_000);
    expect(runs.map(({ isLastAttempt }) => isLastAttempt)).to.deep.equal([false, true, true, true]);
    expect(warnings.filter((line) => /attempts.*idempotent/.test(line))).to.have.length(1);
  });

  it('shares the slots of its method with direct calls', async () => {
    const { client, work, run, start, ids } = await jobCluster();
    await run(start().ready(10_000));
    const calls = Array.from({ length: 6 }, () => client.service(Work).single({ ms: 500 }));
    const all = await run(work.single.all(['1', '2', '3'].map((id) => ({ id, input: { ms: 500 } }))));
    await run(Promise.all([...calls, ...all.map((job) => job.result())]));
    expect(ids()).to.match(/1 call 2 call 3 call/);
  });

  it('is validated and batched like a call', async () => {
    const { cluster, client, run } = await jobCluster();
    const Sizes = defineService('sizes', { of: batched<string, number>({ sizeMax: 4, input: v.string() }) });
    const all = await run(
      jobs(client)
        .method('sizes.of')
        .all(['a', 'b', 'c', 'd', 5].map((input) => ({ input }))),
    );
    cluster.worker('w', [implement(Sizes, { of: (texts) => texts.map(() => texts.length) })]);
    expect(await run(Promise.all(all.map((job) => job.result().catch(({ reason }) => reason))))).to.deep.equal([
      4,
      4,
      4,
      4,
      'INPUT_INVALID',
    ]);
  });

  it('is the alarm of an actor that submits it', async () => {
    const { cluster, client, operator, run, advance } = await jobCluster();
    await run(operator.admin.setAccess('worker:*', ['read:*', 'write:*', 'watch:*', 'call:*']));
    const Timer = defineActor('timer', { set: unary<void, void>(), ring: unary<number, void>() });
    const rung: string[] = [];
    const timers = implementActor(Timer, {
      state: () => 0,
      handlers: {
        async set({ key }, _input, context) {
          for (const input of [1, 2]) await jobs(context.client).service(Timer).ring({ key, input }, { delayMs: '5s' });
        },
        ring: ({ key }, number) => void rung.push(`${key}${number}`),
      },
    });
    for (const id of ['w1', 'w2', 'w3']) cluster.worker(id, [timers]);
    await advance(3_000);
    await run(Promise.all([...'abcdef'].map((key) => Timer.at(client, key).set())));
    await advance(4_000);
    expect(rung).to.deep.equal([]);
    await advance(3_000);
    expect(rung.toSorted((a, b) => a.charCodeAt(0) - b.charCodeAt(0)).join('')).to.equal('a1a2b1b2c1c2d1d2e1e2f1f2');
  });

  it('is an alarm that its actor can replace and repeat, also through a failure between submit and save', async () => {
    const { cluster, client, operator, run, advance } = await jobCluster();
    await run(operator.admin.setAccess('worker:*', ['read:*', 'write:*', 'watch:*', 'call:*']));
    const Timer = defineActor('timer', { set: unary<void, void>(), ring: unary<void, void>({ idempotent: true }) });
    const rungMs: number[] = [];
    async function set(timer: Actor<string>, input: undefined, context: CallContext) {
      const { id } = await jobs(context.client).service(Timer).ring({ key: timer.key, input }, { delayMs: '10s' });
      if (rungMs.length === 1) throw new Error('before the save');
      await timer.save(id);
    }
    const timers = implementActor(Timer, {
      state: () => '',
      handlers: {
        set: (timer, _input, context) => set(timer, undefined, context),
        async ring(timer, _input, context) {
          if (jobOf(context)?.id !== timer.state) return;
          rungMs.push(cluster.clock.nowMs());
          await set(timer, undefined, context);
        },
      },
    });
    cluster.worker('w1', [timers]);
    for (let count = 0; count < 2; count += 1) await advance(3_000).then(() => run(Timer.at(client, 'a').set()));
    const setMs = cluster.clock.nowMs();
    await advance(35_000);
    expect(rungMs.map((atMs) => Math.round((atMs - setMs) / 1_000))).to.deep.equal([10, 11, 21, 31]);
  });

  it("of a gateway's user is stored although another user has filled their share", async () => {
    const { work, run } = await jobCluster('users', 1, { metadata: { jobBytesMax: '1MiB' } });
    const submit = (user: string) =>
      run(work.safe({ data: new Uint8Array(200_000) }, { headers: { 'flotilla-user': user } }));
    await submit('ann');
    await submit('ann');
    await rejects(submit('ann'), /jobs of this user/);
    await submit('bob');
  });

  it('rejects bad input with its cause, and stores nothing', async () => {
    const { client, work, run, start } = await jobCluster();
    for (const [options, message] of [
      [{ delay: 5 }, /did you mean delayMs/],
      [{ attempts: 0 }, /attempts must be a whole number from 1/],
      [{ id: '' }, /id must be well-formed/],
      [{ id: 'x'.repeat(257) }, /at most 256/],
      [{ filter: 'a=(' }, /filter/],
      [{ startAt: new Date('soon') }, /valid Date/],
    ] as const) {
      await rejects(run(work.safe.all([{ input: {} }, { input: {}, ...options }])), message);
    }
    await rejects(work.safe({ data: new Uint8Array(600_000) }), /store it elsewhere/);
    await rejects(run(jobs(client).method('flotilla.node.ping')({})), /service.method/);
    expect(await run(work.safe.list())).to.deep.equal([]);
    start();
    await rejects(run((await run(work.safe({ resultBytes: 600_000 }))).result()), /output has 6\d+ bytes/);
  });
});

import { expect } from 'chai';
import * as v from 'valibot';
import { Prng } from '../../../src/base/index.js';
import { batched, type CallContext, defineService, implement, RpcError, unary } from '../../../src/index.js';
import { jobOf, jobs } from '../../../src/jobs/index.js';
import { itemsOf, jobCluster, outcomesOf } from './job-cluster.js';

describe('a worker that fails every job', () => {
  it('fails none for good, and is ejected', async () => {
    const { work, run, start, broken, runs, warnings } = await jobCluster();
    broken.add(start());
    start();
    const all = await run(work.single.all(itemsOf(200, { ms: 100, needsBrowser: true }), { attempts: 2 }));
    expect(await run(outcomesOf(all))).to.deep.equal(all.map(() => 'succeeded'));
    expect(runs.filter(({ worker }) => broken.has(worker)).length).to.be.within(5, 30);
    expect(warnings.join()).to.match(/ejected after consecutive failed jobs {"worker":"w1"/);
  });

  it('fails few jobs that have only one attempt', async () => {
    const { work, run, start, broken } = await jobCluster();
    broken.add(start());
    start();
    const all = await run(work.single.all(itemsOf(100, { ms: 100, needsBrowser: true }), { attempts: 1 }));
    expect((await run(outcomesOf(all))).filter((outcome) => outcome !== 'succeeded').length).to.be.within(5, 25);
  });

  it('fails few jobs if it stays broken after an outage of all workers', async () => {
    const { work, run, start, advance, broken } = await jobCluster();
    const recovering = start();
    broken.add(start()).add(recovering);
    await advance(1_000);
    const all = await run(work.single.all(itemsOf(60, { ms: 1_000, needsBrowser: true })));
    await advance(900);
    broken.delete(recovering);
    expect((await run(outcomesOf(all))).filter((outcome) => outcome !== 'succeeded').length).to.be.below(5);
  });

  it('is not excused by the past outage of a worker that now runs a long job', async () => {
    const { work, run, start, advance, broken, runs } = await jobCluster();
    const recovering = start();
    broken.add(start()).add(recovering);
    await advance(1_000);
    const submit = (count: number) =>
      run(work.single.all(itemsOf(count, { ms: 10_000, needsBrowser: true }), { attempts: 1 }));
    await run(outcomesOf(await submit(80)));
    broken.delete(recovering);
    await advance(10);
    await submit(200);
    await advance(5_000);
    expect(runs.length - 80).to.be.within(5, 40);
  });

  it('gets jobs again when it has recovered', async () => {
    const { work, run, start, advance, broken, runs } = await jobCluster();
    broken.add(start());
    start();
    const all = await run(work.single.all(itemsOf(60, { ms: 500, needsBrowser: true })));
    await advance(5_000);
    broken.clear();
    await run(outcomesOf(all));
    expect(runs.slice(-20).filter(({ worker }) => worker.id === 'w1').length).to.be.within(9, 11);
  });

  it('shows that it has recovered, although the backlog has only retries', async () => {
    const { work, run, start, advance, broken, runs } = await jobCluster();
    for (const _ of [1, 2, 3]) broken.add(start());
    await run(work.single.all(itemsOf(90, { ms: 1_000, needsBrowser: true }), { attempts: 10 }));
    await advance(5_000);
    broken.clear();
    await advance(20_000);
    expect(runs.filter(({ hasEnded }) => !hasEnded)).to.have.length(3);
  });

  it('does not split the batches of the other workers', async () => {
    const { cluster, client, run, advance } = await jobCluster();
    const Texts = defineService('texts', { embed: batched<number, number>({ sizeMax: 8, idempotent: true }) });
    let batches = 0;
    const embed = (texts: readonly number[]) =>
      new Promise<number[]>((resolve) => cluster.clock.setTimer(500, () => resolve(texts.map(() => batches)))).finally(
        () => batches++,
      );
    cluster.worker('good', [implement(Texts, { embed })]);
    cluster.worker('broken', [implement(Texts, { embed: () => Promise.reject(new Error('no GPU')) })]);
    await advance(1_000);
    const all = await run(jobs(client).service(Texts).embed.all(itemsOf(160, 1)));
    expect(await run(outcomesOf(all))).to.deep.equal(all.map(() => 'succeeded'));
    expect(batches).to.be.within(20, 25);
  });

  it('still gets the jobs that no other worker may run', async () => {
    const { work, run, start, advance, runs } = await jobCluster();
    start();
    start();
    await advance(1_000);
    await run(work.single.all(itemsOf(20, { failures: 1 }), { filter: 'name=w1', backoffMs: 0 }));
    await advance(900);
    expect(runs).to.have.length(40);
  });
});

describe('retries while one worker is busy and the other is idle', () => {
  async function withBusyWorker() {
    const sim = await jobCluster();
    const workers = [sim.start(), sim.start()];
    await sim.run(sim.work.single({ ms: 1e9 }, { id: 'long' }));
    await sim.advance(1_000);
    return { ...sim, idle: workers.find((worker) => worker !== sim.runs[0]!.worker)! };
  }

  for (const [count, failures, limitMs] of [
    [1, 1, 1_500],
    [3, 1, 1_500],
    [10, 1, 9_000],
  ] as const) {
    it(`run on the idle one, where ${count} jobs have each had ${failures} failures`, async () => {
      const { cluster, work, run } = await withBusyWorker();
      const all = await run(work.single.all(itemsOf(count, { failures })));
      expect(await cluster.run(outcomesOf(all), limitMs)).to.deep.equal(all.map(() => 'succeeded'));
    });
  }

  it('keep their last attempt while the idle one is broken, and block no later job', async () => {
    const { cluster, work, run, advance, broken, idle } = await withBusyWorker();
    broken.add(idle);
    const all = await run(work.single.all(itemsOf(8, { needsBrowser: true })));
    await advance(100_000);
    broken.clear();
    await run(work.single({}));
    expect(await cluster.run(outcomesOf(all), 1_000)).to.deep.equal(all.map(() => 'succeeded'));
  });

  it('keep their last attempt away from a worker where they have failed twice', async () => {
    const { work, run, advance, broken, idle } = await withBusyWorker();
    broken.add(idle);
    const job = await run(work.single({ needsBrowser: true }));
    await advance(15_000);
    await run(work.single.get('long').cancel());
    expect(await run(outcomesOf([job]))).to.deep.equal(['succeeded']);
  });

  it('do not wait forever', async () => {
    const { work, run } = await withBusyWorker();
    const all = await run(work.single.all(itemsOf(5, { failures: 1 }), { attempts: 2 }));
    expect(await run(outcomesOf(all))).to.deep.equal(all.map(() => 'succeeded'));
  });
});

describe('jobs that fail on every worker', () => {
  for (const method of ['safe', 'once', 'single'] as const) {
    it(`eject none in a burst of work.${method}`, async () => {
      const { work, run, start, advance, runs, warnings } = await jobCluster();
      start();
      start();
      await advance(1_000);
      await run(outcomesOf(await run(work[method].all(itemsOf(10, { ms: 100 })))));
      await run(work[method].all(itemsOf(40, { failures: 9 })));
      await advance(500);
      await run(outcomesOf(await run(work[method].all(itemsOf(2, { ms: 100 })))));
      expect(runs.slice(-2).map(({ worker }) => worker.id)).to.have.members(['w1', 'w2']);
      await advance(5_000);
      expect(await run(work[method].list({ state: 'failed' }))).to.have.length(40);
      expect(warnings.filter((line) => line.includes('ejected'))).to.deep.equal([]);
    });
  }

  for (const isBroken of [false, true]) {
    it(isBroken ? 'do not hide a broken worker' : 'eject none among jobs that succeed', async () => {
      const { work, run, start, advance, broken, warnings } = await jobCluster();
      const [first] = [start(), start(), start()];
      if (isBroken) broken.add(first);
      await advance(1_000);
      const random = new Prng(1);
      const tasks = Array.from({ length: 150 }, () => ({
        ms: 200,
        needsBrowser: true,
        failures: random.chance(0.3) ? 9 : 0,
      }));
      const all = await run(work.single.all(tasks.map((input) => ({ input }))));
      expect(await run(outcomesOf(all))).to.deep.equal(
        tasks.map(({ failures }) => (failures > 0 ? 'HANDLER_FAILED' : 'succeeded')),
      );
      const ejected = new Set(warnings.flatMap((line) => /ejected.*"(w\d)"/.exec(line)?.[1] ?? []));
      expect([...ejected]).to.deep.equal(isBroken ? ['w1'] : []);
    });
  }
});

describe('a job whose input a worker rejects', () => {
  const version = (input: v.GenericSchema) =>
    implement(defineService('pages', { render: unary({ input, concurrency: 1 }) }), { render: () => 'done' });

  for (const oldWorkers of [1, 12]) {
    it(`finds the one new worker among ${oldWorkers} old ones, and fails if none accepts it`, async () => {
      const { cluster, client, run, advance } = await jobCluster();
      for (let at = 0; at < oldWorkers; at += 1) cluster.worker(`old${at}`, [version(v.string())]);
      await advance(1_000);
      await run(cluster.worker('new', [version(v.number())]).ready(10_000));
      const all = await run(
        jobs(client)
          .method('pages.render')
          .all([{ input: null }, ...itemsOf(20, 7)]),
      );
      expect(await run(outcomesOf(all))).to.deep.equal(['INPUT_INVALID', ...Array(20).fill('succeeded')]);
    });
  }

  it('fails without waiting for a busy worker that would reject it too', async () => {
    const { cluster, client, run, advance } = await jobCluster();
    const Pages = defineService('pages', { render: unary({ input: v.number(), concurrency: 1 }) });
    const render = (ms: number) => new Promise<void>((resolve) => cluster.clock.setTimer(ms, resolve));
    for (const id of ['w1', 'w2']) cluster.worker(id, [implement(Pages, { render })]);
    await advance(1_000);
    const items = [{ input: 1e9 }, ...itemsOf(110, 'text'), { input: 1 }];
    const [, ...all] = await run(jobs(client).method('pages.render').all(items));
    expect(await cluster.run(outcomesOf(all), 10_000)).to.deep.equal([
      ...Array(110).fill('INPUT_INVALID'),
      'succeeded',
    ]);
  });

  it('has the exception of a schema logged by the busy worker that is asked about it', async () => {
    const { cluster, client, run, advance } = await jobCluster();
    const logged: unknown[] = [];
    cluster.logger.error = (fields: { err?: Error }) => void logged.push(fields.err?.message);
    const render = () => new Promise<void>(() => undefined);
    const pages = (input: v.GenericSchema) =>
      implement(defineService('pages', { render: unary({ input, concurrency: 1 }) }), { render });
    const check = (input: unknown): boolean => {
      if (input === 'text') throw new Error('no database');
      return true;
    };
    cluster.worker('w1', [pages(v.custom(check))]);
    await run(jobs(client).method('pages.render')(1));
    await advance(1_000);
    cluster.worker('w2', [pages(v.number())]);
    await advance(1_000);
    const job = await run(jobs(client).method('pages.render')('text'));
    expect([await run(outcomesOf([job])), logged]).to.deep.equal([['INPUT_INVALID'], ['no database']]);
  });

  it('does not run again if the rejection comes from a call that its handler made', async () => {
    const { cluster, client, operator, run, advance } = await jobCluster();
    await run(operator.admin.setAccess('worker:*', ['call:*']));
    let runs = 0;
    const mail = implement(defineService('mail', { send: unary() }), {
      send: (_input, context) => context.client.callWorker('pages.render', ++runs),
    });
    for (const id of ['w1', 'w2']) cluster.worker(id, [mail, version(v.string())]);
    await advance(1_000);
    const job = await run(jobs(client).method('mail.send')(1));
    expect([await run(outcomesOf([job])), runs]).to.deep.equal([['HANDLER_FAILED'], 1]);
  });
});

describe('a bad job', () => {
  for (const [crashMs, harmlessMs, harmless] of [
    [500, 3_000, 20],
    [40_000, 50_000, 3],
  ] as const) {
    it(`that crashes the only worker after ${crashMs} ms is the only one that fails`, async () => {
      const { cluster, work, run, start, kill, hooks } = await jobCluster();
      hooks.onRun = ({ id, worker }) => {
        if (id === 'poison') cluster.clock.setTimer(crashMs, () => [kill(worker), start()]);
      };
      start();
      const all = await run(
        work.safe.all([{ id: 'poison', input: { ms: 1e9 } }, ...itemsOf(harmless, { ms: harmlessMs })]),
      );
      expect(await run(outcomesOf(all))).to.deep.equal(['JOB_INTERRUPTED', ...Array(harmless).fill('succeeded')]);
    });
  }

  it('is only suspected for a while, so long jobs run together again after three crashes', async () => {
    const { work, run, start, advance, kill } = await jobCluster();
    await run(work.safe.all(itemsOf(3, { ms: 1e9 })));
    for (const lifeMs of [2_000, 25_000, 85_000]) {
      const worker = start();
      await advance(lifeMs);
      kill(worker);
    }
    start();
    await advance(180_000);
    expect(await run(work.safe.list({ state: 'running' }))).to.have.length(3);
  });

  for (const fault of ['throws', 'hangs']) {
    it(`for which a whole batch ${fault} is the only one that fails`, async () => {
      const { cluster, client, run } = await jobCluster();
      const Texts = defineService('texts', { embed: batched<string, string>({ sizeMax: 8, idempotent: true }) });
      const items = ['a', 'bad', 'c', 'd'].map((input) => ({ input }));
      const all = await run(
        jobs(client).service(Texts).embed.all(items, { attempts: 1, timeoutMs: '20s', backoffMs: 0 }),
      );
      function embed(texts: readonly string[]) {
        if (!texts.includes('bad')) return [...texts];
        if (fault === 'hangs') return new Promise<never>(() => undefined);
        throw new RpcError('INVALID_ARGUMENT', 'bad text');
      }
      cluster.worker('w1', [implement(Texts, { embed })]);
      const reason = fault === 'hangs' ? 'DEADLINE' : 'APPLICATION';
      expect(await run(outcomesOf(all))).to.deep.equal(['succeeded', reason, 'succeeded', 'succeeded']);
    });
  }

  for (const [sizeMax, concurrency, workerCount, error] of [
    [64, 1, 1, new RpcError('INVALID_ARGUMENT', 'bad text')],
    [100, 4, 1, new Error('bad text')],
    [64, 1, 2, new Error('bad text')],
  ] as const) {
    it(`in a batch of ${sizeMax} is found by halving, with ${workerCount} workers of concurrency ${concurrency}`, async () => {
      const { cluster, client, run, warnings } = await jobCluster();
      const Texts = defineService('texts', {
        embed: batched<number, number>({ sizeMax, concurrency, idempotent: true }),
      });
      const items = Array.from({ length: sizeMax }, (_, input) => ({ input }));
      const all = await run(jobs(client).service(Texts).embed.all(items, { attempts: 1 }));
      const sizes: number[] = [];
      async function embed(texts: readonly number[]) {
        sizes.push(texts.length);
        await new Promise<void>((resolve) => cluster.clock.setTimer(100, resolve));
        if (texts.includes(21)) throw error;
        return [...texts];
      }
      for (let at = 0; at < workerCount; at += 1) cluster.worker(`w${at}`, [implement(Texts, { embed })]);
      const outcomes = await run(outcomesOf(all));
      expect(outcomes.flatMap((outcome, at) => (outcome === 'succeeded' ? [] : at))).to.deep.equal([21]);
      expect(sizes.length, sizes.join()).to.be.at.most(3 * Math.log2(sizeMax));
      expect(warnings.filter((line) => line.includes('ejected'))).to.deep.equal([]);
    });
  }

  for (const method of ['single', 'ordered'] as const) {
    it(`that hangs in ${method} is abandoned with a warning, and frees its slot and its key`, async () => {
      const { work, run, start, warnings } = await jobCluster();
      start();
      const items = [{ id: 'hung', input: { ms: 1e9, ignoresSignal: true } }, { input: {} }];
      const all = await run(work[method].all(items, { timeoutMs: '1s', fairnessKey: 'a' }));
      expect(await run(outcomesOf(all))).to.deep.equal(['DEADLINE', 'succeeded']);
      expect(warnings.filter((line) => /^abandoning.*"job":"hung"/.test(line))).to.have.length(3);
    });
  }

  it('gets no worker ejected with its retries', async () => {
    const { work, run, start, runs, warnings } = await jobCluster();
    start();
    start();
    await run(outcomesOf([await run(work.safe({ failures: 20 }, { attempts: 20, backoffMs: 0 }))]));
    expect([runs.length, warnings.filter((line) => line.includes('ejected'))]).to.deep.equal([20, []]);
  });

  it('whose error cannot be reported blocks no other report', async () => {
    const { cluster, client, run } = await jobCluster();
    const Odd = defineService('odd', { run: unary<number, void>() });
    const thrown = [
      Object.create(null),
      Object.assign(new RpcError('ABORTED', 'x'), { retryAfterMs: 'soon', code: 7 }),
    ];
    const all = await run(
      jobs(client)
        .service(Odd)
        .run.all([0, 1, 2].map((input) => ({ input }))),
    );
    cluster.worker('w1', [implement(Odd, { run: (at) => (at < 2 ? Promise.reject(thrown[at]) : undefined) })]);
    expect(await run(outcomesOf(all))).to.deep.equal(['HANDLER_FAILED', 'APPLICATION', 'succeeded']);
  });

  it('is retried after an exception in a nested call of any depth', async () => {
    const { cluster, client, operator, run } = await jobCluster();
    await run(operator.admin.setAccess('worker:*', ['call:*']));
    const Deep = defineService('deep', { call: unary<number, void>({ idempotent: true }) });
    async function call(depth: number, context: CallContext): Promise<void> {
      if (jobOf(context)?.attempt === 3) return;
      if (depth === 0) throw new Error('connect ECONNREFUSED');
      await context.client.service(Deep).call(depth - 1);
    }
    cluster.worker('w1', [implement(Deep, { call })]);
    const all = await run(
      jobs(client)
        .service(Deep)
        .call.all([0, 1, 3].map((input) => ({ input }))),
    );
    expect(await run(outcomesOf(all))).to.deep.equal(all.map(() => 'succeeded'));
  });
});

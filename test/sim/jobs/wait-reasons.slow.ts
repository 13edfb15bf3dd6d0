import { expect } from 'chai';
import * as fc from 'fast-check';
import { defineService, implement, readiness, unary } from '../../../src/index.js';
import { type JobOptions, type JobStatus, type JobWaitKind, jobOf, jobs } from '../../../src/jobs/index.js';
import { jobCluster, type Task } from './job-cluster.js';
import { ENDLESS, supervised } from './supervised.js';

const Held = defineService('held', {
  run: unary<string, boolean>({ idempotent: true, concurrency: 3, concurrencyPerKey: 1 }),
});

/** In the order in which they can be imposed. */
const HOLDS = [
  'backoff',
  'keyLimit',
  'slots',
  'rateLimit',
  'unready',
  'noWorker',
  'unresponsive',
  'paused',
  'noMatch',
  'delay',
  'storeFull',
] as const satisfies readonly JobWaitKind[];
type Hold = (typeof HOLDS)[number];
/** A new worker lifts all of these. */
const OF_WORKERS: readonly Hold[] = ['slots', 'unready', 'noWorker', 'unresponsive', 'noMatch'];
const DELAY_MS = 60_000;
const SETTLE_MS = 4_000;

/** One job, and ways to impose and to lift each hold on it. */
async function heldJob(holds: ReadonlySet<Hold>, options: JobOptions) {
  const sim = await jobCluster('holds', 1, { lease: { ttlMs: 300_000 }, metadata: { memoryBytesMax: 2 ** 24 } });
  const { cluster, client, operator, run, advance } = sim;
  const method = jobs(client).service(Held).run;
  let hasStarted = false;
  const service = implement(Held, {
    async run(input, context) {
      if (input === 'failOnce' && jobOf(context)?.attempt === 1) throw new Error('not yet');
      if (jobOf(context)?.id === 'subject') hasStarted = true;
      if (input === 'endless') await new Promise((resolve) => context.signal.addEventListener('abort', resolve));
      return true;
    },
  });
  const check = readiness('check');
  const worker = cluster.worker('w1', [service, check]);
  await advance(1_000);
  const block = (id: string, fairnessKey?: string) => run(method('endless', { id, fairnessKey, leaseMs: '1h' }));
  const cancel = (id: string) => run(method.get(id).cancel());
  const addWorker = () => cluster.worker('w2', [service]);
  const submit = (input: string, more: JobOptions) =>
    run(method(input, { ...options, id: 'subject', fairnessKey: 'key', ...more }));
  const { metadata } = operator;
  const actions: Record<Hold, readonly [impose: () => unknown, lift: () => unknown]> = {
    backoff: [() => submit('failOnce', { backoffMs: DELAY_MS }), () => advance(1.25 * DELAY_MS)],
    delay: [() => undefined, () => advance(DELAY_MS)],
    noMatch: [() => undefined, addWorker],
    keyLimit: [() => block('sibling', 'key'), () => cancel('sibling')],
    slots: [
      async () => {
        for (const id of holds.has('keyLimit') ? ['a', 'b'] : ['a', 'b', 'c']) await block(id);
      },
      () => cancel('a'),
    ],
    rateLimit: [
      async () => {
        await run(method.configure({ ratePerSecond: 0.0001 }));
        // It takes the only token. A slot for it is made by replacing a job.
        await run(method.get('b').remove());
        await (holds.has('slots') ? block('b') : run(method('quick')));
      },
      () => run(method.configure({ ratePerSecond: 0 })),
    ],
    unready: [() => check.setUnready('broken'), () => check.setReady()],
    noWorker: [() => void worker.drain({ timeoutMs: 3_600_000 }), addWorker],
    unresponsive: [() => cluster.pause(worker), () => cluster.resume(worker)],
    paused: [() => run(method.configure({ paused: true })), () => run(method.configure({ paused: false }))],
    storeFull: [
      async () => {
        const fullness = () => sim.directors[0]!.status().metadata!.fullness;
        for (let at = 0; fullness() < 0.96; at += 1) await run(metadata.put(`fill/${at}`, new Uint8Array(200_000)));
      },
      async () => run(metadata.compact((await run(metadata.delete({ prefix: 'fill/' }))).revision)),
    ],
  };
  async function impose(all: readonly Hold[]): Promise<void> {
    for (const hold of all) {
      await actions[hold][0]();
      await advance(SETTLE_MS);
    }
  }
  await impose(HOLDS.filter((hold) => holds.has(hold) && hold !== 'storeFull'));
  // A full store takes no submits, so this job becomes due only afterwards.
  const briefMs = holds.has('storeFull') ? 1_000 : undefined;
  const more = { delayMs: holds.has('delay') ? DELAY_MS : briefMs, ...(holds.has('noMatch') && { filter: 'name=w2' }) };
  if (!holds.has('backoff')) await submit('quick', more);
  await impose(holds.has('storeFull') ? ['storeFull'] : []);
  await advance(SETTLE_MS);
  return { ...sim, method, lift: (hold: Hold) => actions[hold][1](), hasStarted: () => hasStarted };
}

/** Removes the holds that exclude an earlier one. */
function compatible(chosen: readonly Hold[]): Set<Hold> {
  const holds = new Set(chosen);
  if (holds.has('backoff')) for (const hold of ['delay', 'noMatch', 'keyLimit'] as const) holds.delete(hold);
  // A paused worker can report neither the end of a job nor that it is ready.
  if (holds.has('unresponsive')) for (const hold of ['keyLimit', 'unready'] as const) holds.delete(hold);
  return holds;
}

async function liftOneByOne(chosen: readonly Hold[], options: JobOptions = {}): Promise<void> {
  const holds = compatible(chosen);
  const { method, client, run, advance, lift, hasStarted } = await heldJob(holds, options);
  while (holds.size > 0) {
    expect(hasStarted(), `started despite ${[...holds]}`).to.equal(false);
    const { waitReason } = (await run(method.get('subject').status()))!;
    const kind = waitReason?.kind as Hold;
    expect([...holds]).to.include(kind);
    expect((await run(method.list())).find(({ id }) => id === 'subject')?.waitReason).to.deep.equal(waitReason);
    expect((await run(jobs(client).queues()))[0]?.backlog).to.deep.equal([{ ...waitReason, jobs: 1 }]);
    await lift(kind);
    holds.delete(kind);
    if (kind === 'noWorker' || kind === 'noMatch') for (const hold of OF_WORKERS) holds.delete(hold);
    if (kind === 'keyLimit') holds.delete('slots');
    await advance(SETTLE_MS);
  }
  expect(hasStarted(), 'has started').to.equal(true);
}

describe('the reason for which a job waits', () => {
  for (const hold of HOLDS) {
    it(`is ${hold} until that alone is lifted, and then the job starts`, () => liftOneByOne([hold]));
  }

  it('always names one of several holds, and the job starts when the last is lifted', async () => {
    const priority = fc.constantFrom('high' as const, 'normal' as const, 'low' as const);
    const holds = fc.subarray([...HOLDS], { minLength: 2, maxLength: 6 });
    const property = fc.asyncProperty(holds, priority, (chosen, priority) => liftOneByOne(chosen, { priority }));
    await fc.assert(property, { numRuns: Number(process.env.RUNS ?? 30) });
  });

  it('exists for every job of a random workload, and adds up to the backlog', async () => {
    const task = fc.record<Task>(
      { ms: fc.nat(20_000), failures: fc.nat(2), needsBrowser: fc.boolean(), children: fc.constant([{ ms: 5_000 }]) },
      { requiredKeys: ['ms'] },
    );
    const job = fc.record(
      {
        fairnessKey: fc.constantFrom('a', 'b'),
        filter: fc.constantFrom('name=w1', 'name!=w1', 'name=none'),
        priority: fc.constantFrom('high' as const, 'low' as const),
        delayMs: fc.nat(10_000),
      },
      { requiredKeys: [] },
    );
    const submit = fc.tuple(fc.constantFrom('single' as const, 'ordered' as const, 'safe' as const), task, job);
    const steps = fc.array(fc.record({ submits: fc.array(submit, { maxLength: 8 }), crashes: fc.nat(4) }), {
      minLength: 10,
    });
    const property = fc.asyncProperty(steps, async (all) => {
      const { client, work, run, advance, crashAll, broken, start } = await supervised(() => 0, 2);
      broken.add(start());
      let starting = new Set<string>();
      for (const { submits, crashes } of all) {
        for (const [name, input, options] of submits) await run(work[name](input, options));
        if (crashes === 0) crashAll();
        await advance(SETTLE_MS);
        const listed = await run(
          Promise.all([work.single, work.ordered, work.safe].map((each) => each.list({ limit: 1_000 }))),
        );
        const held = listed.flat().filter(({ state }) => state === 'waiting' || state === 'delayed');
        expect(held.filter(({ waitReason }) => waitReason === undefined)).to.deep.equal([]);
        const before = starting;
        starting = new Set(held.filter(({ waitReason }) => waitReason?.kind === 'starting').map(nameOfAttempt));
        expect([...starting.intersection(before)], 'unexplained').to.deep.equal([]);
        for (const { counts, backlog = [] } of await run(jobs(client).queues())) {
          expect(backlog.reduce((sum, each) => sum + each.jobs, 0)).to.equal(counts.waiting + counts.delayed);
        }
      }
    });
    await fc.assert(property, { numRuns: Number(process.env.RUNS ?? 10) });
  });
});

function nameOfAttempt({ method, id, atMs }: JobStatus): string {
  return `${method} ${id} ${atMs}`;
}

describe('the rarer reasons for which a job waits', () => {
  it('include the isolation of suspects, until the others have had their head start', async () => {
    const { client, work, run, advance, crashAll, untilRunning } = await supervised(() => 0);
    await run(work.safe.all(Array.from({ length: 10 }, () => ({ input: ENDLESS }))));
    for (const _ of [1, 2]) {
      await untilRunning(10);
      await advance(20_000);
      crashAll();
    }
    await untilRunning(1);
    const backlog = async () => (await run(jobs(client).queues()))[0]?.backlog?.map(({ kind, jobs }) => [kind, jobs]);
    expect(await backlog()).to.deep.equal([['isolation', 8]]);
    await untilRunning(10);
    expect(await backlog()).to.deep.equal([]);
  });

  it('include a free worker that keeps failing, until a healthy one has a slot', async () => {
    const { work, run, advance, start, broken } = await jobCluster();
    start();
    broken.add(start());
    const busy = await run(work.single(ENDLESS, { filter: 'name=w1' }));
    const all = await run(work.single.all(Array.from({ length: 20 }, () => ({ input: { needsBrowser: true } }))));
    await advance(10_000);
    const waiting = await run(work.single.list({ state: 'waiting' }));
    expect(waiting.map(({ waitReason }) => waitReason?.kind)).to.deep.equal(all.map(() => 'otherWorker'));
    await run(busy.cancel());
    await advance(SETTLE_MS);
    expect(await run(work.single.list({ state: 'succeeded' }))).to.have.length(20);
  });

  it('include a cancelled attempt, until it has stopped', async () => {
    const { work, run, advance, start, runs } = await jobCluster();
    start();
    const job = await run(work.safe({ ms: 4_000, ignoresSignal: true }));
    await advance(1_000);
    await run(job.cancel());
    await run(job.retry());
    expect((await run(job.status()))?.waitReason?.kind).to.equal('stopping');
    await advance(SETTLE_MS);
    expect(runs).to.have.length(2);
  });

  it('include results beyond the quota, until they are removed', async () => {
    const { work, run, advance, start } = await jobCluster('quota', 1, { metadata: { jobBytesMax: 2 ** 20 } });
    start();
    const all = await run(work.single.all(Array.from({ length: 7 }, () => ({ input: { resultBytes: 400_000 } }))));
    await advance(SETTLE_MS);
    expect((await run(all[6]!.status()))?.waitReason?.kind).to.equal('quota');
    for (const job of all.slice(0, 6)) await run(job.remove());
    await advance(SETTLE_MS);
    expect((await run(all[6]!.status()))?.state).to.equal('succeeded');
  });
});

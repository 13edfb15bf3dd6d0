import { expect } from 'chai';
import type { Job } from '../../../src/jobs/index.js';
import { itemsOf, jobCluster, outcomesOf, type Task } from './job-cluster.js';

const ENDLESS: Task = { ms: 1e9 };
/** No worker serves its child. */
const WAITING_PARENT: Task = { children: [{}], childMethod: 'other.work' };

/** A job whose id is `poison`, with or without a number, crashes its worker after `crashMs`. A supervisor starts the next. */
async function supervised(crashMs: () => number, workerCount = 1, directorCount = 1) {
  const sim = await jobCluster('crashes', directorCount);
  const { cluster, run } = sim;
  await run(sim.operator.admin.setAccess('worker:*', ['call:*']));
  const start = () => sim.start(1 + sim.directors.indexOf(sim.leader()!));
  const workers = new Set(Array.from({ length: workerCount }, start));
  let crashes = 0;
  function crash(worker: ReturnType<typeof start>): void {
    if (!workers.delete(worker)) return;
    crashes += 1;
    sim.kill(worker);
    workers.add(start());
  }
  sim.hooks.onRun = ({ id, worker }) => {
    if (/^poison\d*$/.test(id)) cluster.clock.setTimer(crashMs(), () => crash(worker));
  };
  await sim.advance(1_000);
  const running = () => sim.runs.filter(({ worker, hasEnded }) => workers.has(worker) && !hasEnded).length;
  return {
    ...sim,
    crashes: () => crashes,
    crashAll() {
      for (const worker of [...workers]) crash(worker);
    },
    async untilRunning(count: number, limitMs = 60_000) {
      for (let leftMs = limitMs; leftMs > 0 && running() < count; leftMs -= 500) await sim.advance(500);
      expect(running()).to.be.at.least(count);
    },
    async expectInterrupted(job: Job) {
      expect(await cluster.run(outcomesOf([job]), 3_600_000)).to.deep.equal(['JOB_INTERRUPTED']);
    },
  };
}

describe('harmless long jobs', () => {
  for (const lifeMs of [1_000, 30_000]) {
    it(`all run again within 30 s when their workers have twice died after ${lifeMs} ms`, async () => {
      const { work, run, advance, crashAll, untilRunning } = await supervised(() => 0, 2);
      await run(work.safe.all(itemsOf(40, ENDLESS)));
      for (const _ of [1, 2]) {
        await untilRunning(40);
        await advance(lifeMs);
        crashAll();
      }
      await untilRunning(1);
      await untilRunning(40, 30_000);
    });
  }
});

describe('a job that crashes its worker', () => {
  for (const [harmless, position, crashMs, workerCount, crashesMax] of [
    [99, 99, 500, 1, 5],
    [60, 31, 0, 3, 5],
    [24, 13, 15_000, 1, 6],
  ] as const) {
    it(`after ${crashMs} ms is found at position ${position} among ${harmless} endless jobs`, async () => {
      const { work, run, crashes, untilRunning, expectInterrupted } = await supervised(() => crashMs, workerCount);
      const poison = { id: 'poison', input: ENDLESS };
      await run(work.safe.all(itemsOf(harmless, ENDLESS).toSpliced(position, 0, poison)));
      await expectInterrupted(work.safe.get('poison'));
      expect(crashes()).to.be.within(5, crashesMax);
      await untilRunning(harmless, 90_000 + 20 * crashMs);
    });
  }

  it('is found although it runs for a different time in each attempt', async () => {
    const times = [1_000, 300, 14_000, 2_000, 9_000, 25_000];
    let attempt = 0;
    const { work, run, untilRunning, expectInterrupted } = await supervised(() => times[attempt++ % times.length]!);
    const [poison] = await run(work.safe.all([{ id: 'poison', input: ENDLESS }, ...itemsOf(10, ENDLESS)]));
    await expectInterrupted(poison!);
    await untilRunning(10, 600_000);
  });

  it('fails no other in a backlog that has several of its kind', async () => {
    const { cluster, work, run } = await supervised(() => 500);
    const ids = Array.from({ length: 200 }, (_, at) => (at % 45 === 7 ? `poison${at}` : `${at}`));
    const all = await run(work.safe.all(ids.map((id) => ({ id, input: { ms: 3_000 } }))));
    const outcomes = await cluster.run(outcomesOf(all), 3_600_000);
    expect(outcomes).to.deep.equal(ids.map((id) => (id.startsWith('poison') ? 'JOB_INTERRUPTED' : 'succeeded')));
  });

  it('stays a suspect under the next leader', async () => {
    const { work, run, advance, kill, leader, crashes, ...sim } = await supervised(() => 500, 1, 3);
    const [poison] = await run(work.safe.all([{ id: 'poison', input: ENDLESS }, ...itemsOf(30, ENDLESS)]));
    while (crashes() < 3) await advance(1_000);
    await advance(2_000);
    kill(leader()!);
    await sim.expectInterrupted(poison!);
    expect(crashes()).to.equal(5);
    await sim.untilRunning(30, 200_000);
  });
});

describe('a parent that waits for its children', () => {
  for (const [method, count] of [
    ['safe', 3],
    ['once', 7],
  ] as const) {
    it(`survives ${count} jobs of work.${method} that crash its worker`, async () => {
      const { work, run, advance, untilRunning, expectInterrupted } = await supervised(() => 1_000);
      await run(work.safe(WAITING_PARENT));
      for (let at = 0; at < count; at += 1) {
        await advance(70_000);
        await expectInterrupted(await run(work[method](ENDLESS, { id: `poison${at}` })));
        await untilRunning(1);
      }
    });
  }

  it('is not blamed because its lease outlasts that of the culprit', async () => {
    const { work, run, advance, untilRunning } = await supervised(() => 1_000);
    await run(work.safe(WAITING_PARENT, { leaseMs: '30s' }));
    for (let at = 0; at < 6; at += 1) {
      await run(work.once(ENDLESS, { id: `poison${at}` }));
      await advance(50_000);
    }
    await untilRunning(1);
  });

  it('ends if it crashes workers itself, and its child continues', async () => {
    const { work, run, crashes, untilRunning, expectInterrupted } = await supervised(() => 1_000);
    await expectInterrupted(await run(work.safe({ children: [ENDLESS] }, { id: 'poison' })));
    expect(crashes()).to.equal(5);
    await untilRunning(1);
  });

  it('ends if it crashes workers that always have new jobs', async () => {
    const { work, run, crashes, expectInterrupted } = await supervised(() => 70_000);
    await run(work.single.all(itemsOf(200, { ms: 15_000 })));
    await expectInterrupted(await run(work.safe(WAITING_PARENT, { id: 'poison' })));
    expect(crashes()).to.be.at.most(20);
    expect(await run(work.single.list({ state: 'interrupted' }))).to.deep.equal([]);
  });
});

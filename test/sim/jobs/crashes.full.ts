import { expect } from 'chai';
import { itemsOf, outcomesOf } from './job-cluster.js';
import { ENDLESS, supervised, WAITING_PARENT } from './supervised.js';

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

import { expect } from 'chai';
import { itemsOf } from './job-cluster.js';
import { ENDLESS, supervised, WAITING_PARENT } from './supervised.js';

describe('harmless long jobs', () => {
  it('all run again within 30 s when their workers have died twice', async () => {
    const { work, run, advance, crashAll, untilRunning } = await supervised(() => 0, 2);
    await run(work.safe.all(itemsOf(40, ENDLESS)));
    for (const lifeMs of [1_000, 20_000]) {
      await untilRunning(40);
      await advance(lifeMs);
      crashAll();
    }
    await untilRunning(1);
    await untilRunning(40, 30_000);
  });

  it('and waiting parents survive a job that crashes their worker five times', async () => {
    const { work, run, crashes, untilRunning, expectInterrupted } = await supervised(() => 500);
    await run(work.safe.all([...itemsOf(3, WAITING_PARENT), ...itemsOf(27, ENDLESS)]));
    await expectInterrupted(await run(work.safe(ENDLESS, { id: 'poison' })));
    expect(crashes()).to.equal(5);
    await untilRunning(30);
  });
});

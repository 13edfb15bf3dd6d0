import { expect } from 'chai';
import { SimFaults } from './sim-faults.js';
import { demandProgress } from './sim-progress.js';
import { demandSuccession } from './sim-succession.js';
import { SimWorld } from './sim-world.js';

describe('the check that an idle group quiesces', () => {
  it('does not wait for a member whose disk the last crash has damaged', async () => {
    let world = new SimWorld({ seed: 1 });
    for (let seed = 2; !world.shape.isSleepy; seed += 1) world = new SimWorld({ seed });
    new SimFaults(world).heal();
    await demandProgress(world);
    const victim = world.leader()!;
    world.after(0, () => {
      victim.crash();
      victim.storage.damage = 'log';
      victim.start();
    });
    await demandSuccession(world);
    expect(victim.isLost).to.equal(true);
  });
});

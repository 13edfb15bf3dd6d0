import { expect } from 'chai';
import { nodeId } from '../../../src/base/index.js';
import type { MemberChange } from '../../../src/raft/index.js';
import { SimFaults } from './sim-faults.js';
import { demandEvenness, demandProgress } from './sim-progress.js';
import { demandSuccession } from './sim-succession.js';
import { SimWorld } from './sim-world.js';

describe('the check that an idle group quiesces', () => {
  it('does not wait for a member whose disk the last crash has damaged', async () => {
    const world = await idleWorld();
    const victim = world.leader()!;
    world.after(0, () => {
      victim.crash();
      victim.storage.damage = 'log';
      victim.start();
    });
    await demandSuccession(world);
    expect(victim.isLost).to.equal(true);
  });

  it('shuts down a removed member that makes the machine of a lost member seem alive', async () => {
    const world = await idleWorld();
    const removed = world.live().find((member) => !member.isLeading)!;
    removed.crash(); // It misses its removal, and so keeps running after its restart.
    await change(world, { type: 'remove', id: removed.id });
    await change(world, { type: 'addLearner', node: nodeId(removed.node) });
    const lost = world.currentMembers().find(({ node }) => node === removed.node)!;
    lost.crash();
    lost.isLost = true;
    removed.start();
    await demandSuccession(world);
    expect(removed.isLive).to.equal(false);
  });
});

/** A group without faults that may quiesce, with the production driver. */
async function idleWorld(): Promise<SimWorld> {
  let world = new SimWorld({ seed: 1 });
  for (let seed = 2; !(world.shape.isSleepy && world.hasGroups); seed += 1) world = new SimWorld({ seed });
  new SimFaults(world).heal();
  await demandProgress(world);
  return world;
}

async function change(world: SimWorld, memberChange: MemberChange): Promise<void> {
  const leader = world.leader()!;
  expect(leader.core?.proposeConfig([memberChange], leader.nowMs).isAccepted).to.equal(true);
  leader.pump();
  await demandEvenness(world);
}

import { expect } from 'chai';
import { violationOf } from '../mutation.js';
import type { DirectorMachine } from './director-machine.js';
import { mutantNamed } from './mutants.js';
import { GOOD_WEATHER } from './options.js';
import { usePlainSignals } from './plain-signals.js';
import { World } from './world.js';

describe('a request that a director forwarded to a leader that is killed', () => {
  it('is answered as soon as there is a new leader', async () => {
    await killLeaderOfList();
  });

  it('does not escape the simulation when it waits for the former leader', async () => {
    const mutant = mutantNamed('waits for the answer of a leader that was replaced');
    expect(await violationOf(mutant, killLeaderOfList)).to.match(mutant.breaks);
  });
});

/** @throws Violation when a guarantee is violated */
async function killLeaderOfList(): Promise<void> {
  const restoreSignals = usePlainSignals();
  try {
    const world = new World(1, { ...GOOD_WEATHER, isMemoryFirst: false, hasList: true });
    for (const machine of world.machines) machine.start();
    world.checks.watch();
    await world.run(BEFORE_MS);
    const leader = world.lists.leaderAmong(world.directors) as DirectorMachine;
    leader.kill();
    await world.run(AFTER_MS);
  } finally {
    restoreSignals();
  }
}

const BEFORE_MS = 8_000;
/** Longer than the time after which a silent connection is abandoned. */
const AFTER_MS = 7_000;

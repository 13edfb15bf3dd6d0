import { KnownDirector } from '../../../src/discovery/known-director.js';
import { WatchSilence } from '../../../src/metadata/client/watches/remote-watches.js';
import { expose, seedsUpTo } from '../mutant-seeds.js';
import { type Mutant, replace } from '../mutation.js';
import { Violation } from './checks.js';
import { GOOD_WEATHER } from './options.js';
import { usePlainSignals } from './plain-signals.js';
import { World } from './world.js';

/** Random runs cannot detect this bug, because they require watches to catch up only after all faults have ended. */
const STAYING: Mutant = {
  name: 'stay at a silent director',
  breaks: /the watches of c\d+ have received no change/,
  // A watch leaves by its own timer, or when another part of the node has lost the director.
  install: () => {
    const restores = [
      replace(WatchSilence.prototype, 'add', () => () => undefined),
      replace(KnownDirector.prototype, 'abandon', () => undefined),
    ];
    return () => {
      for (const restore of restores) restore();
    };
  },
};

describe('watches of keys', () => {
  it('leave a paused director promptly, unlike those of a mutant', async () => {
    const seed = await expose('watches', STAYING, seedsUpTo(20), pauseLeader);
    await pauseLeader(seed);
  });
});

/** @throws Violation if a client's watches do not continue in time */
async function pauseLeader(seed: number): Promise<void> {
  const restoreSignals = usePlainSignals();
  try {
    const world = new World(seed, GOOD_WEATHER);
    for (const machine of world.machines) machine.start();
    await world.run(BEFORE_MS);
    world.leader!.pause();
    const revision = Math.max(...world.watches.map(({ lastRevision }) => lastRevision));
    await world.run(FAILOVER_MS);
    for (const { id } of world.clients) {
      if (world.watches.some(({ client, lastRevision }) => client === id && lastRevision > revision)) continue;
      throw new Violation(`the watches of ${id} have received no change for ${FAILOVER_MS} ms`);
    }
  } finally {
    restoreSignals();
  }
}

const BEFORE_MS = 3_000;
/** Enough to detect missing heartbeats and to elect a leader, but not for the silent connection to be abandoned. */
const FAILOVER_MS = 4_000;

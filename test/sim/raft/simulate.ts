import { checkKvHistory } from '../../../src/testing/index.js';
import { SafetyViolation } from './sim-checks.js';
import type { SimCounts } from './sim-counts.js';
import { SimFaults } from './sim-faults.js';
import { demandProgress } from './sim-progress.js';
import { demandSlowElection } from './sim-slow-disks.js';
import { demandSuccession } from './sim-succession.js';
import { SimWorld, type WorldOptions } from './sim-world.js';

/** Virtual time with faults. */
const FAULTY_MS = 8_000;
/** Enough for a few hundred operations of one key; a history that needs more is counted as undecided. */
const STEPS_MAX = 200_000;

/**
 * One run: injects faults with all checks enabled, then heals them. The group must accept writes again and all members
 * must converge. Finally, the clients' history must be linearizable.
 *
 * @throws SafetyViolation, or an error that reports what made no progress
 */
export async function simulate(options: WorldOptions): Promise<SimCounts> {
  const world = new SimWorld(options);
  const faults = new SimFaults(world);
  faults.start(FAULTY_MS);
  await world.events.run(FAULTY_MS);
  world.counts.quiet = world.checks.quiet;
  faults.heal();
  await demandProgress(world);
  await demandSuccession(world);
  await demandSlowElection(world);
  checkClients(world);
  world.counts.events = world.events.count;
  return world.counts;
}

function checkClients(world: SimWorld): void {
  for (const client of world.clients) client.close();
  const history = world.clients.flatMap((client) => client.history);
  const { verdict, keys, explanation } = checkKvHistory(history, { stepsMax: STEPS_MAX });
  if (verdict === 'violated') throw new SafetyViolation(`the clients' history: ${explanation}`);
  if (verdict === 'undecided') world.counts.undecided += keys.length;
}

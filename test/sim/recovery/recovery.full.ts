import { expose, seedsUpTo } from '../mutant-seeds.js';
import { IGNORES_STARVATION, IMPATIENT_DIALS } from './mutants.js';
import type { Scenario } from './scenario.js';
import { checkRecovery, simulateRecovery } from './simulate.js';

const TIGHT: Scenario = { seed: 1, trigger: 'pause', protocol: 'auto', quota: 'shared', workers: 12, headroom: 1.5 };

async function simulate(changes: Partial<Scenario>): Promise<void> {
  checkRecovery(await simulateRecovery({ ...TIGHT, ...changes }));
}

describe('the simulation of a recovery', () => {
  for (const trigger of ['squeeze', 'start', 'leader'] as const) {
    it(`keeps its invariant for the trigger ${trigger}, at a headroom of 1.5`, () => simulate({ trigger }));
  }

  it(`detects a node that ${IMPATIENT_DIALS.name}`, async () => {
    const seed = await expose('recovery', IMPATIENT_DIALS, seedsUpTo(5), (each) => simulate({ seed: each }));
    // Neither the quota nor the missing scheduler times must explain the violation.
    const restore = IGNORES_STARVATION.install();
    await simulate({ seed }).finally(restore);
  });

  it(`detects a node that ${IGNORES_STARVATION.name}`, async () => {
    const start = (seed: number) => simulate({ seed, trigger: 'start', protocol: 'tcp', workers: 100 });
    await start(await expose('recovery', IGNORES_STARVATION, [18, 3, 8], start));
  });
});

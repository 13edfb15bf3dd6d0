import { readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect } from 'chai';
import { PROJECT_ROOT } from '../../unit/project/project-root.js';
import { simulateDisasters } from '../disasters/simulate.js';
import { simulateFamilies } from '../families/simulate.js';
import { simulateProgram } from '../programs/simulate.js';
import { simulate } from '../raft/simulate.js';
import { simulateWhole } from '../whole/simulate.js';

const FOLDER = join(PROJECT_ROOT, 'test/regressions');

/** See `test/regressions/README.md`. */
interface Regression {
  readonly simulation: keyof typeof SIMULATIONS;
  readonly seeds: readonly number[];
  readonly found: string;
}

/** Each returns a measure of the activity in the run of a seed. */
const SIMULATIONS = {
  raft: async (seed: number) => (await simulate({ seed })).events,
  clusters: async (seed: number) => (await simulateWhole({ seed })).calls,
  disasters: async (seed: number) => (await simulateDisasters(seed)).writes,
  programs: async (seed: number) => (await simulateProgram(seed)).calls.length,
  families: async (seed: number) => (await simulateFamilies(seed)).runs,
};

describe('simulations: regression seeds', () => {
  for (const file of readdirSync(FOLDER).filter((name) => name.endsWith('.json'))) {
    const { simulation, seeds, found } = JSON.parse(readFileSync(join(FOLDER, file), 'utf8')) as Regression;
    it(`${file}: ${found}`, async function () {
      this.timeout(0);
      for (const seed of seeds) expect(await SIMULATIONS[simulation](seed), `seed ${seed}`).to.be.greaterThan(0);
    });
  }
});

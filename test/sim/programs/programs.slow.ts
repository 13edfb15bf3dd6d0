import { expect } from 'chai';
import { countCalls } from './coverage.js';
import { describeCall } from './describe.js';
import { ACCIDENT_NAMES, ACTOR_KINDS, ENDINGS, SERVICE_KINDS, TENANTS } from './program.js';
import { simulateProgram } from './simulate.js';

/** Together, their programs have every trait. `npm run sim -- programs` runs other seeds. */
const SEEDS = [5, 7];

const TRAITS = [
  ...SERVICE_KINDS,
  ...ACTOR_KINDS,
  ...ENDINGS,
  ...ACCIDENT_NAMES.map((accident) => `${accident} behind the gateway`),
  ...TENANTS.map((tenant) => `tenant ${tenant}`),
  ...[1, 2, 3].map((depth) => `nested ${depth} deep`),
  ...['request', 'buffered', 'reopenable'],
  ...['queued', 'waitForReady', 'gateway', 'idempotent', 'not idempotent', 'passes on', 'FORBIDDEN', 'INPUT_INVALID'],
];

describe('generated programs', () => {
  it(`keep every invariant in all episodes, with every kind of call, for the seeds ${SEEDS.join(', ')}`, async () => {
    const traits = new Set<string>();
    for (const seed of SEEDS) {
      for (const trait of Object.keys(countCalls(await simulateProgram(seed)))) traits.add(trait);
    }
    expect(TRAITS.filter((trait) => !traits.has(trait))).to.deep.equal([]);
  });

  it('behave identically when they run again', async () => {
    const run = async (): Promise<string[]> => {
      const { calls } = await simulateProgram(5, { kinds: ['drain'] });
      return calls.map((call) => describeCall(call));
    };
    expect(await run()).to.deep.equal(await run());
  });
});

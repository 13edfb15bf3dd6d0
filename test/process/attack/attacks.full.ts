import { expect } from 'chai';
import { ATTACKS, runAttacks } from './run-attacks.js';

/** The attacks whose outcome does not depend on how fast the machine is. `npm run attack` runs all of them. */
const SELECTED = [
  'compressed requests',
  'gossip that declares',
  'invented members',
  'a session ticket',
  'the session of another',
  'long replies',
  'a million empty operations',
  'transactions that read 2 MiB',
  'transactions that read 2 MB',
  'the same keys 128 times',
  'deleted keys',
  'common prefix',
  '500,000 steps',
  'values that nobody reads',
  'watches of keys',
  'thousands of requests at once',
  'in progress for seconds',
  'CVE-2025-7054',
  'CVE-2024-1410',
];

describe('a cluster of real processes under attack', () => {
  it('resists, and serves an honest client throughout', async function () {
    this.timeout(600_000);
    const attacks = ATTACKS.filter(({ name }) => SELECTED.some((part) => name.includes(part)));
    expect(SELECTED.filter((part) => !attacks.some(({ name }) => name.includes(part)))).to.deep.equal([]);
    for (const row of await runAttacks({ attacks, runsElsewhere: false, checksLatency: false })) {
      expect(row, row.attack).to.deep.include({ seen: row.expected, faults: [] });
    }
  });
});

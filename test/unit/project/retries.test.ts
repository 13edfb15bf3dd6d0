import { expect } from 'chai';
import { mayRetry, RETRYABLE } from '../../runner/retries.js';
import { findTestFiles, isDeterministic, TIERS } from '../../runner/test-files.js';

const GUARANTEES = [
  'test/integration/compat',
  'test/integration/metadata',
  'test/integration/ownership',
  'test/integration/raft',
  'test/integration/rpc/endurance.full.ts',
  'test/process/application',
  'test/process/attack',
  'test/process/chaos',
  'test/process/soak',
  'test/process/storage',
  'test/process/upgrade',
  'test/process/workload',
];

describe('the list of files that may be retried', () => {
  it('names exactly one socket test file in each entry', () => {
    const files = findTestFiles(TIERS, ['test']).filter((file) => !isDeterministic(file));
    for (const name of RETRYABLE) {
      const named = files.filter((file) => file.startsWith(`${name}.`));
      expect(named, name).to.have.length(1);
    }
  });

  it('has no attack, upgrade, endurance, leak, durability or consistency test', () => {
    expect(findTestFiles(TIERS, GUARANTEES).filter(mayRetry)).to.deep.equal([]);
  });
});

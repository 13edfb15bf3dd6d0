import { expect } from 'chai';
import { isSafeToRepeat, type JobRecord } from '../../../src/jobs/broker/record.js';
import { JOB_STATES } from '../../../src/jobs/protocol/status.js';

describe('a job without a history of attempts', () => {
  it('is safe to repeat only if its state shows that it has not run', () => {
    const unsafe = JOB_STATES.filter((state) => !isSafeToRepeat({ state, attempts: [] } as unknown as JobRecord));
    expect(unsafe).to.have.members(['succeeded', 'failed', 'interrupted']);
  });
});

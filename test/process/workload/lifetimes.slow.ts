import { runWithShortLifetimes } from './lifetimes/run-with-short-lifetimes.js';
import { SEED } from './run-workload.js';

describe(`a workload with lifetimes of seconds (SEED=${SEED})`, () => {
  it('loses no call while connections age, keys rotate and renewed certificates expire', async () => {
    await runWithShortLifetimes();
  });
});

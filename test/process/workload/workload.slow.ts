import { drainRound, mixedRound, sourceRounds } from './rounds.js';
import { runWorkload, SEED } from './run-workload.js';

describe(`a workload with default options (SEED=${SEED})`, () => {
  it('completes mixed calls alongside paused readers, and through a drain', async () => {
    await runWorkload({ options: {}, rounds: (random) => [mixedRound(random), drainRound(random)] });
  });

  it('delivers every kind of source completely on cold, idle, queued and intercepted calls', async () => {
    await runWorkload({ options: {}, rounds: sourceRounds });
  });
});

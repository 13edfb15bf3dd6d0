import { drainRound, mixedRound } from './rounds.js';
import { runWorkload, SEED } from './run-workload.js';
import { TRANSPORTS } from './transports.js';

for (const [transport, options] of Object.entries(TRANSPORTS)) {
  describe(`a workload over ${transport} (SEED=${SEED})`, () => {
    it('completes mixed calls alongside paused readers, and through a drain', async () => {
      await runWorkload({ options, rounds: (random) => [mixedRound(random), drainRound(random)] });
    });
  });
}

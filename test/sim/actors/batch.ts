/** A child process of `runSeeds` that simulates actors for each seed that it receives. */
import type { SeedResult } from '../seeds.js';
import { simulateLiveness } from './liveness.js';
import { simulateNewHistory } from './new-history.js';
import { simulateActors } from './simulate.js';

process.on('message', (seed: number) => {
  const answer = (result: Omit<SeedResult, 'seed'>): void => void process.send?.({ seed, ...result });
  simulateLiveness(seed)
    .then(() => simulateNewHistory(seed))
    .then(() => simulateActors(seed))
    .then(
      (counts) => answer({ counts, error: undefined }),
      (error: unknown) => answer({ counts: undefined, error: error instanceof Error ? error.stack : String(error) }),
    );
});

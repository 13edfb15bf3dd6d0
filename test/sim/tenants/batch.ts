/** A child process of `runSeeds` that simulates tenants in an overload for each seed that it receives. */
import type { SeedResult } from '../seeds.js';
import { simulateTenants } from './simulate.js';

process.on('message', (seed: number) => {
  const answer = (result: Omit<SeedResult, 'seed'>): void => void process.send?.({ seed, ...result });
  simulateTenants(seed).then(
    (counts) => answer({ counts, error: undefined }),
    (error: unknown) => answer({ counts: undefined, error: error instanceof Error ? error.stack : String(error) }),
  );
});

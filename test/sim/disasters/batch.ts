/** A child process of `runSeeds` that simulates disasters for each seed that it receives. Its arguments name the disasters. */
import type { SeedResult } from '../seeds.js';
import { Violation } from '../whole/checks.js';
import type { DisasterKind } from './disasters.js';
import { simulateDisasters } from './simulate.js';

const kinds = process.argv.length > 2 ? (process.argv.slice(2) as DisasterKind[]) : undefined;
// Most errors of a run are expected, and stack traces are expensive. Replaying a seed with `--log` includes them.
Error.stackTraceLimit = 0;
process.on('message', (seed: number) => {
  const answer = (result: Omit<SeedResult, 'seed'>): void => void process.send?.({ seed, ...result });
  simulateDisasters(seed, { kinds }).then(
    (counts) => answer({ counts, error: undefined }),
    (error: Error) => answer({ counts: undefined, error: error instanceof Violation ? error.message : error.stack }),
  );
});

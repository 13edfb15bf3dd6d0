/** A child process of `runSeeds` that simulates a program for each seed that it receives. */
import type { SeedResult } from '../seeds.js';
import { Violation } from '../whole/checks.js';
import { countCalls } from './coverage.js';
import { simulateProgram } from './simulate.js';

// Most errors of a run are expected, and stack traces are expensive. Replaying a seed includes them.
Error.stackTraceLimit = 0;
process.on('message', (seed: number) => {
  const answer = (result: Omit<SeedResult, 'seed'>): void => void process.send?.({ seed, ...result });
  simulateProgram(seed).then(
    (history) => answer({ counts: countCalls(history), error: undefined }),
    (error: Error) => answer({ counts: undefined, error: error instanceof Violation ? error.message : error.stack }),
  );
});

/** Simulates a cluster for each seed that the parent process sends, and answers with the result. */
import type { SeedResult } from '../seeds.js';
import { simulateWhole } from './simulate.js';

// Most errors of a run are expected, and stack traces are expensive. Replaying a seed includes them.
Error.stackTraceLimit = 0;
process.on('message', (seed: number) => {
  const send = (result: SeedResult): unknown => process.send?.(result);
  void simulateWhole({ seed }).then(
    (counts) => send({ seed, counts, error: undefined }),
    (error: Error) => send({ seed, counts: undefined, error: error.stack ?? error.message }),
  );
});

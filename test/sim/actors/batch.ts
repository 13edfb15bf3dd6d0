/** A child process of `runSeeds` that simulates actors for each seed that it receives. */
import { answerSeeds } from '../seeds.js';
import { simulateLiveness } from './liveness.js';
import { simulateNewHistory } from './new-history.js';
import { simulateActors } from './simulate.js';

answerSeeds(async (seed) => {
  await simulateLiveness(seed);
  await simulateNewHistory(seed);
  return await simulateActors(seed);
});

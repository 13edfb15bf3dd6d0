/** A child process of `runSeeds` that simulates partitions for each seed that it receives. */
import { answerSeeds } from '../seeds.js';
import { simulatePartitions } from './simulate.js';

answerSeeds(simulatePartitions);

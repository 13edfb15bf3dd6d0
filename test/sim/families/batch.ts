/** A child process of `runSeeds` that simulates families of jobs for each seed that it receives. */
import { answerSeeds } from '../seeds.js';
import { simulateFamilies } from './simulate.js';

answerSeeds(simulateFamilies);

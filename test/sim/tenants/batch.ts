/** A child process of `runSeeds` that simulates tenants in an overload for each seed that it receives. */
import { answerSeeds } from '../seeds.js';
import { simulateTenants } from './simulate.js';

answerSeeds(simulateTenants);

/** The workers' part of durable jobs. A worker loads it when the leader first wakes it. */
export type { RunnerDependencies } from './attempt.js';
export { JobRunner } from './job-runner.js';

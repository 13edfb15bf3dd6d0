/** What clients, directors and workers share about durable jobs. It is the only part that every node loads. */
export { type JobOperation, type JobRequest, JobService, JobWorkerService } from './messages.js';
export { explainOldDirector, upgradeNeeded } from './old-directors.js';
export { JOB_STATES, type JobQueueStatus } from './status.js';

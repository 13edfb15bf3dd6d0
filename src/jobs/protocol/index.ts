/** What clients, directors and workers share about durable jobs. It is the only part that every node loads. */
export { describeWait } from './describe-wait.js';
export {
  fromBytes,
  type JobOperation,
  type JobRequest,
  JobService,
  type JobUpdate,
  JobWorkerService,
} from './messages.js';
export { type FullShare, type JobObstacles, quotaAdvice, type UnservedJobs } from './obstacles.js';
export {
  hasEnded,
  isUnsuccessful,
  JOB_STATES,
  type JobAttempt,
  type JobQueueStatus,
  type JobStatus,
  REJECTED_INPUT_MESSAGE,
} from './status.js';
export type { JobBacklog, JobWaitReason } from './wait-reason.js';

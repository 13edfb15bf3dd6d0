/** Durable jobs, which are calls that outlive their caller: the export `flotilla-rpc/jobs`. */
export { childrenOf, type Job, type JobSnapshot, type JobWaitOptions } from './job.js';
export type {
  JobAttempt,
  JobAttemptError,
  JobBacklog,
  JobError,
  JobPriority,
  JobQueueStatus,
  JobSettings,
  JobState,
  JobStatus,
  JobWaitKind,
  JobWaitReason,
} from './jobs.js';
export {
  type CurrentJob,
  type JobCaller,
  type JobClient,
  type JobItem,
  type JobMethod,
  type Jobs,
  jobOf,
  jobs,
} from './jobs.js';
export type {
  JobChildrenOptions,
  JobListOptions,
  JobOptions,
  JobParent,
  JobSelection,
  JobSettingsChange,
  JobTransaction,
  SubmitOptions,
} from './options.js';

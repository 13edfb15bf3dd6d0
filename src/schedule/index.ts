/** Jobs that run once per cluster: the export `flotilla-rpc/schedule`. */
export type { JobContext, JobHandler, ScheduleOptions } from './job.js';
export { schedule } from './schedule.js';
export { listSchedules, type RunStatus, type ScheduleStatus } from './state.js';

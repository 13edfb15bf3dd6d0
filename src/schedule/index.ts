/** Schedules, whose handlers run once per cluster: the export `flotilla-rpc/schedule`. */
export { pauseSchedule, removeSchedule, resumeSchedule, runSchedule } from './control.js';
export type { JobContext, JobHandler, ScheduleOptions } from './definition.js';
export { schedule } from './schedule.js';
export { listSchedules, type RunStatus, type ScheduleStatus } from './state.js';

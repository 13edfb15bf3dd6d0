/** The parts of `flotilla loadtest` that the benchmarks use too. */
export { measureLoad } from './measure-load.js';
export { type Latencies, LoadRecord } from './record.js';
export { type EndedCall, runLoad, systemLoadClock } from './run-load.js';
export type { Phase } from './schedule.js';
export { type StepPlan, StepRecord, type StepResult } from './step-record.js';

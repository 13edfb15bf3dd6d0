/** The parts of `flotilla loadtest` that the benchmarks use too. */
export { type EndedCall, offerLoad, type Phase } from './offer-load.js';
export { type Latencies, LoadRecord } from './record.js';
export { runLoad, systemLoadClock } from './run-load.js';
export { type StepPlan, StepRecord, type StepResult } from './step-record.js';

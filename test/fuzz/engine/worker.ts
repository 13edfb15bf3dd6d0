/** The thread of a run. If a decoder never returns from an input, the thread can be stopped. */
import { parentPort, workerData } from 'node:worker_threads';
import { Run, type RunOptions } from './run.js';
import { COUNTERS, type FuzzTarget } from './target.js';

export interface WorkerJob extends RunOptions {
  /** Address of the instrumented module. */
  readonly module: string;
  readonly branches: number;
}

const job = workerData as WorkerJob;
const counters = new Uint8Array(Math.ceil(job.branches / 4) * 4);
Object.assign(globalThis, { [COUNTERS]: counters });
const target = (await import(job.module)) as FuzzTarget;
// Most inputs are rejected with an error, and capturing stack traces would take half of the time.
Error.stackTraceLimit = 0;
parentPort?.postMessage(await new Run(job, target, counters).start());

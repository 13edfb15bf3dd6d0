import { mkdirSync, rmSync, writeFileSync } from 'node:fs';
import { basename, join } from 'node:path';
import { pathToFileURL } from 'node:url';
import { Worker } from 'node:worker_threads';
import { PROJECT_ROOT } from '../../unit/project/project-root.js';
import { instrument } from './instrument.js';
import { AT, busyMs, type RunResult, type Status } from './run.js';
import { INPUT_BYTES_MAX } from './target.js';
import type { WorkerJob } from './worker.js';

export interface FuzzOptions {
  /** The compiled module of a `FuzzTarget`. */
  readonly file: string;
  readonly corpus: readonly Uint8Array[];
  readonly runs: number;
  readonly seed: string;
  /** How long a decoder may take for an input before the run is stopped. Default 30 seconds. */
  readonly hangMs?: number;
  /** Called every second. */
  readonly onProgress?: (progress: FuzzProgress) => void;
}

export interface FuzzProgress {
  readonly runs: number;
  /** The number of inputs that increased coverage. */
  readonly inputs: number;
  /** How many branches of the code were taken, and how many there are. */
  readonly branches: number;
  readonly branchesMax: number;
}

export interface FuzzReport extends FuzzProgress, RunResult {}

/** Fuzzes one target, and stops at the first input with which it fails. */
export async function fuzz(options: FuzzOptions): Promise<FuzzReport> {
  const { file, corpus, runs, seed } = options;
  const { code, branches, words } = await instrument(file);
  mkdirSync(MODULES, { recursive: true });
  const module = join(MODULES, `${process.pid}-${basename(file, '.js')}.mjs`);
  writeFileSync(module, code);
  const status: Status = {
    numbers: new Int32Array(new SharedArrayBuffer(16)),
    input: new Uint8Array(new SharedArrayBuffer(INPUT_BYTES_MAX)),
  };
  const job: WorkerJob = { module: pathToFileURL(module).href, branches, words, corpus, runs, seed, status };
  const progress = (): FuzzProgress => {
    const [done = 0, inputs = 0, taken = 0] = status.numbers;
    return { runs: done, inputs, branches: taken, branchesMax: branches };
  };
  const watch = (): void => options.onProgress?.(progress());
  const result = await work(job, options.hangMs ?? HANG_MS, watch).finally(() => rmSync(module));
  return { ...progress(), ...result };
}

/** Runs the job in a thread. An input that makes the thread hang or run out of memory is a failure. */
function work(job: WorkerJob, hangMs: number, onSecond: () => void): Promise<RunResult> {
  const { numbers, input } = job.status;
  const worker = new Worker(new URL('./worker.js', import.meta.url), {
    workerData: job,
    resourceLimits: { maxOldGenerationSizeMb: HEAP_MB_MAX },
  });
  return new Promise((resolve, reject) => {
    let lastRuns = -1;
    let progressMs = 0;
    const stop = (settle: () => void): void => {
      clearInterval(timer);
      void worker.terminate().then(settle);
    };
    const fail = (message: string): void => {
      const fault = { input: Uint8Array.from(input.subarray(0, numbers[AT.inputBytes])), message };
      stop(() => resolve({ found: [], fault }));
    };
    const timer = setInterval(() => {
      const runs = numbers[AT.runs] ?? 0;
      // At low priority the thread may wait long for a core, so only the time counts in which it runs or has nothing to do.
      const nowMs = busyMs() + worker.performance.eventLoopUtilization().idle;
      if (runs !== lastRuns) progressMs = nowMs;
      const waitedMs = Math.round(nowMs - progressMs);
      lastRuns = runs;
      if (runs > 0 && waitedMs >= hangMs) fail(`the decoder has not returned for ${waitedMs} ms`);
      else if (process.memoryUsage.rss() > RSS_BYTES_MAX) fail('the process needs too much memory');
      else onSecond();
    }, SECOND_MS);
    worker.on('message', (result: RunResult) => stop(() => resolve(result)));
    // Before the first run, no input can be the cause.
    worker.on('error', (error) => (numbers[AT.runs] === 0 ? stop(() => reject(error)) : fail(String(error))));
  });
}

/** The modules may import packages, so they have to be below the folder of the project. */
const MODULES = join(PROJECT_ROOT, 'node_modules/.cache/flotilla-fuzz');
const SECOND_MS = 1_000;
const HANG_MS = 30_000;
const HEAP_MB_MAX = 512;
const RSS_BYTES_MAX = 2 * 1024 ** 3;

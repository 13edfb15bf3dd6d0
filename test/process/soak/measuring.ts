/**
 * Preloaded into a process (`node --import`) to measure it from inside without changing its program. Every few seconds
 * it appends a `Sample` to a file as a JSON line. `SOAK_MEASURES` contains a `MeasuringPlan`.
 */
import { createHook } from 'node:async_hooks';
import { appendFileSync, existsSync, readdirSync, statSync } from 'node:fs';
import { join } from 'node:path';
import { setFlagsFromString } from 'node:v8';
import { runInNewContext } from 'node:vm';
import { isMainThread } from 'node:worker_threads';

export interface MeasuringPlan {
  readonly file: string;
  readonly intervalMs: number;
  readonly dataDir?: string | undefined;
}

export interface Sample {
  readonly atMs: number;
  /** Resident memory. */
  readonly memoryBytes: number;
  /** JavaScript heap after a garbage collection, which only some samples include. */
  readonly heapBytes?: number;
  /** The contents of buffers, which are outside the heap. */
  readonly bufferBytes?: number;
  /** Open files and sockets. */
  readonly handles: number;
  readonly timers: number;
  /** The log of a director, and all files in its data directory. */
  readonly logBytes?: number;
  readonly diskBytes?: number;
  /** The log index of a director's newest snapshot, or 0. */
  readonly snapshotIndex?: number;
}

const timers = new Set<number>();
createHook({
  init: (id, type) => void (type === 'Timeout' && timers.add(id)),
  destroy: (id) => void timers.delete(id),
}).enable();
setFlagsFromString('--expose-gc');
const collectGarbage = runInNewContext('gc') as (options?: { type: 'minor' }) => void;

/** A collection can take 200 ms of CPU time, so frequent ones would starve the cluster. */
const COLLECTION_INTERVAL_MS = 7_000;
let collectedMs = performance.now();

function measureHeap(): Pick<Sample, 'heapBytes' | 'bufferBytes'> {
  if (performance.now() - collectedMs < COLLECTION_INTERVAL_MS) return {};
  collectedMs = performance.now();
  collectGarbage();
  // V8 frees buffers in the background, and the next collection waits for that.
  collectGarbage({ type: 'minor' });
  const { heapUsed, arrayBuffers } = process.memoryUsage();
  return { heapBytes: heapUsed, bufferBytes: arrayBuffers };
}

function measure(dataDir: string | undefined): Sample {
  return {
    atMs: Date.now(),
    ...measureHeap(),
    memoryBytes: process.memoryUsage.rss(),
    timers: timers.size,
    handles: existsSync(DESCRIPTORS) ? readdirSync(DESCRIPTORS).length : process.getActiveResourcesInfo().length,
    ...(dataDir !== undefined && {
      logBytes: sizeOf(join(dataDir, 'groups/0/log')),
      diskBytes: sizeOf(dataDir),
      snapshotIndex: newestSnapshot(join(dataDir, 'groups/0/snapshots')),
    }),
  };
}

function newestSnapshot(dir: string): number {
  const names = existsSync(dir) ? readdirSync(dir).filter((name) => name.endsWith('.snap')) : [];
  return Math.max(0, ...names.map((name) => Number.parseInt(name, 10)));
}

/** Size of a file, or of everything in a directory. Files may disappear in the meantime. */
function sizeOf(path: string): number {
  const found = statSync(path, { throwIfNoEntry: false });
  if (found === undefined) return 0;
  if (!found.isDirectory()) return found.size;
  return readdirSync(path).reduce((sum, name) => sum + sizeOf(join(path, name)), 0);
}

const DESCRIPTORS = '/proc/self/fd';
const { file, intervalMs, dataDir } = JSON.parse(process.env.SOAK_MEASURES ?? '') as MeasuringPlan;
// Node.js loads this module into the watchdog's thread as well.
if (isMainThread) measureLater();

/**
 * Samples at random times. A fixed interval would drift slowly against the period of the load: at first no sample would
 * see the client that reconnects periodically, and later every sample would, which looks like a leak of files and
 * timers.
 */
function measureLater(): void {
  const measureNow = (): void => {
    appendFileSync(file, `${JSON.stringify(measure(dataDir))}\n`);
    measureLater();
  };
  setTimeout(measureNow, intervalMs * (0.5 + Math.random())).unref();
}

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
  /** JavaScript heap after a garbage collection. */
  readonly heapBytes: number;
  /** Open files and sockets. */
  readonly handles: number;
  readonly timers: number;
  /** The log of a director, and all files in its data directory. */
  readonly logBytes?: number;
  readonly diskBytes?: number;
}

const timers = new Set<number>();
createHook({
  init: (id, type) => void (type === 'Timeout' && timers.add(id)),
  destroy: (id) => void timers.delete(id),
}).enable();
setFlagsFromString('--expose-gc');
const collectGarbage = runInNewContext('gc') as () => void;

function measure(dataDir: string | undefined): Sample {
  collectGarbage();
  const { rss, heapUsed } = process.memoryUsage();
  return {
    atMs: Date.now(),
    memoryBytes: rss,
    heapBytes: heapUsed,
    timers: timers.size,
    handles: existsSync(DESCRIPTORS) ? readdirSync(DESCRIPTORS).length : process.getActiveResourcesInfo().length,
    ...(dataDir !== undefined && { logBytes: sizeOf(join(dataDir, 'groups/0/log')), diskBytes: sizeOf(dataDir) }),
  };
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
 * see the client that reconnects every five seconds, and later every sample would, which looks like a leak of files and
 * timers.
 */
function measureLater(): void {
  const measureNow = (): void => {
    appendFileSync(file, `${JSON.stringify(measure(dataDir))}\n`);
    measureLater();
  };
  setTimeout(measureNow, intervalMs * (0.5 + Math.random())).unref();
}

import { totalmem } from 'node:os';
import { constants, PerformanceObserver } from 'node:perf_hooks';
import { getHeapSpaceStatistics, getHeapStatistics, setFlagsFromString } from 'node:v8';
import { resourceLimits } from 'node:worker_threads';
import { cgroupMemoryBytes } from './cgroup.js';

/** The memory available to the process, in bytes: the machine's, or a lower limit of its container, service or slice. */
export function systemMemoryBytes(): number {
  // Node.js reads only the process's own cgroup, but it also knows the soft limit of cgroup v1. Without a limit it
  // returns 0 or a huge number.
  const constrained = process.constrainedMemory() || Number.POSITIVE_INFINITY;
  return Math.min(totalmem(), constrained, cgroupMemoryBytes());
}

/** The JavaScript heap limit, at which the process runs out of memory. */
export function heapBytesMax(): number {
  return getHeapStatistics().heap_size_limit;
}

/**
 * The heap for long-lived objects. A configured size is preferred to V8's limit, which adds a young generation of up to 192 MiB
 * however small that size is.
 */
export function systemHeap(): { readonly bytesMax: number } & Record<
  'usedBytes' | 'survivedBytes' | 'collectedBytes',
  () => number
> {
  const flags = [process.env.NODE_OPTIONS, ...process.execArgv].join(' ');
  const oldMiB = /.*--max.old.space.size=([1-9]\d*)/.exec(flags)?.[1] ?? resourceLimits.maxOldGenerationSizeMb;
  const bytesMax = oldMiB === undefined ? heapBytesMax() : Number(oldMiB) * 2 ** 20;
  collections.observe({ type: 'gc' });
  return {
    bytesMax,
    usedBytes: () => getHeapStatistics().used_heap_size,
    survivedBytes: oldGenerationBytes,
    collectedBytes: () => collectedBytes,
  };
}

const collections = new PerformanceObserver((list) => {
  const kinds = list.getEntries().map((entry) => Reflect.get(entry, 'detail').kind);
  if (kinds.includes(constants.NODE_PERFORMANCE_GC_MAJOR)) collectedBytes = oldGenerationBytes();
});
/** The size of the old generation after the last full collection. */
let collectedBytes = 0;

function oldGenerationBytes(): number {
  return getHeapSpaceStatistics()
    .filter((space) => !space.space_name.startsWith('new_'))
    .reduce((sum, space) => sum + space.space_used_size, 0);
}

/**
 * Makes full garbage collections less frequent: V8 runs one only when the heap has grown to 4 times its live size after
 * the previous one. Call this at startup, because it affects the whole process.
 *
 * It helps processes whose data is mostly in buffers, such as directors. V8 counts external memory against a limit
 * derived from the heap size, which is small in such a process. Without this setting, a few megabytes of received
 * datagrams make a director at 60,000 writes/s collect its 22 MB heap 4 times a second, which takes about 33 % of its
 * CPU time. The cost is memory: the heap may contain 3 bytes of garbage for each live byte. It therefore does nothing
 * under a heap limit below 1 GiB or a cgroup memory limit below 2 GiB.
 */
export function letHeapGrow(): void {
  // Node.js limits the heap to 50 % of a container's memory, but misses the limit of a parent cgroup.
  const heapBytes = Math.min(heapBytesMax(), cgroupMemoryBytes() / 2);
  if (heapBytes >= LARGE_HEAP_BYTES) setFlagsFromString(`--heap-growing-percent=${GROWTH_PERCENT}`);
}

const GROWTH_PERCENT = 300;
const LARGE_HEAP_BYTES = 2 ** 30;

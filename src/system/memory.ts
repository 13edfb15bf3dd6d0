import { totalmem } from 'node:os';
import { getHeapStatistics, setFlagsFromString } from 'node:v8';

/** The memory available to the process, in bytes: the machine's, or the container's limit if that is lower. */
export function systemMemoryBytes(): number {
  // Without a limit this returns 0 or a huge number. Node.js 20 has the function, although its type is optional.
  const constrained = process.constrainedMemory?.() ?? 0;
  return constrained > 0 ? Math.min(constrained, totalmem()) : totalmem();
}

/** The JavaScript heap limit, at which the process runs out of memory. */
export function heapBytesMax(): number {
  return getHeapStatistics().heap_size_limit;
}

/**
 * Makes full garbage collections less frequent: V8 runs one only when the heap has grown to 4 times its live size after
 * the previous one. Call this at startup, because it affects the whole process.
 *
 * It helps processes whose data is mostly in buffers, such as directors. V8 counts external memory against a limit
 * derived from the heap size, which is small in such a process. Without this setting, a few megabytes of received
 * datagrams make a director at 60,000 writes/s collect its 22 MB heap 4 times a second, which takes about 33 % of its
 * CPU time. The cost is memory: the heap may contain 3 bytes of garbage for each live byte. It therefore does nothing
 * under a small heap limit, which Node.js also derives from a container's memory limit.
 */
export function letHeapGrow(): void {
  if (heapBytesMax() >= LARGE_HEAP_BYTES) setFlagsFromString(`--heap-growing-percent=${GROWTH_PERCENT}`);
}

const GROWTH_PERCENT = 300;
const LARGE_HEAP_BYTES = 2 ** 30;

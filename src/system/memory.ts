import { totalmem } from 'node:os';
import { getHeapStatistics, setFlagsFromString } from 'node:v8';

/** How many bytes of memory the process may use: those of the machine, or of its container if that has fewer. */
export function systemMemoryBytes(): number {
  // Without a limit it returns 0, or a number above any memory. Node.js 20 has it, though the type says it may be missing.
  const constrained = process.constrainedMemory?.() ?? 0;
  return constrained > 0 ? Math.min(constrained, totalmem()) : totalmem();
}

/** The size of the JavaScript heap at which the process ends. */
export function heapBytesMax(): number {
  return getHeapStatistics().heap_size_limit;
}

/**
 * Makes V8 collect the whole heap less often: only when it has grown to four times what was in use after the last full
 * collection. Call this when the process starts, because it affects all of it.
 *
 * It helps processes whose data is mostly in buffers, such as directors. V8 counts memory outside its heap against a limit
 * that it derives from the size of the heap, which is small then. A director that took 60,000 writes a second collected its
 * heap of 22 MB four times a second because of a few megabytes of received datagrams, and spent a third of its processor
 * time on that. The price is memory: the heap may contain three bytes of garbage for each byte in use.
 */
export function letHeapGrow(): void {
  setFlagsFromString(`--heap-growing-percent=${GROWTH_PERCENT}`);
}

const GROWTH_PERCENT = 300;

import { getHeapStatistics, setFlagsFromString } from 'node:v8';
import { runInNewContext } from 'node:vm';

/**
 * Throws if the result of `build` keeps more than `bytesMax` of the heap alive. A garbage collection can hide an excess in
 * the first, cheap measurements, but only the last one can report it.
 */
export function checkRetainedBytes(build: () => unknown, bytesMax: number): void {
  for (let tries = 0; tries < 3; tries++) {
    const before = usedBytes();
    build();
    const allocated = usedBytes() - before;
    if (allocated >= 0 && allocated <= bytesMax) return;
  }
  if (retainedBytes(build, Math.ceil(SAMPLE_BYTES / bytesMax)) > bytesMax)
    throw new Error('the value takes too much memory');
}

/** The mean size of `count` results of `build`. The total may be off by a few hundred kB. */
export function retainedBytes(build: () => unknown, count = 1): number {
  collectGarbage();
  const before = usedBytes();
  const results = Array.from({ length: count }, build);
  collectGarbage();
  return (usedBytes() - before) / results.length;
}

export function collectGarbage(): void {
  setFlagsFromString('--expose-gc');
  collect ??= runInNewContext('gc') as () => void;
  collect();
}

function usedBytes(): number {
  return getHeapStatistics().used_heap_size;
}

let collect: (() => void) | undefined;
const SAMPLE_BYTES = 8 * 1024 ** 2;

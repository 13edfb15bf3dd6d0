import { constants, PerformanceObserver } from 'node:perf_hooks';

/** Starts to count the full garbage collections of this process. Returns a function that reads the count. */
export function countFullCollections(): () => number {
  let count = 0;
  new PerformanceObserver((list) => {
    for (const entry of list.getEntries()) {
      const { detail } = entry as typeof entry & { readonly detail: { readonly kind: number } };
      if (detail.kind === constants.NODE_PERFORMANCE_GC_MAJOR) count++;
    }
  }).observe({ entryTypes: ['gc'] });
  return () => count;
}

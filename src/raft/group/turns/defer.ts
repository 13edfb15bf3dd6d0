import type { Clock } from '../../../base/index.js';

/**
 * Returns a function that runs a callback when the event loop has handled its present events. A simulated clock has a
 * `defer` of its own, so that this happens without a real turn of the event loop.
 *
 * A microtask would run before the event loop has handled the rest of what it has read. With it, entries held half as
 * many commands (three directors over QUIC: 157 instead of 293 with 512 writers, 31 instead of 49 with 64), and a
 * single writer was no faster.
 */
export function deferringWith(
  clock: Clock & { readonly defer?: (run: () => void) => void },
): (run: () => void) => void {
  if (typeof clock.defer === 'function') return (run) => clock.defer?.(run);
  return (run) => void setImmediate(run);
}

import type { Clock } from '../base/index.js';
import { setImmediate } from './time/real-timers.js';

/**
 * Returns a function that runs a callback when the event loop has handled its pending events. A simulated clock has a
 * `defer` of its own, so that this happens without a real event-loop iteration.
 */
export function deferringWith(clock: Clock): (run: () => void) => void {
  if (typeof clock.defer === 'function') return (run) => clock.defer?.(run);
  return (run) => void setImmediate(run);
}

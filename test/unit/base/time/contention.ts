import type { Clock } from '../../../../src/base/index.js';

/**
 * Makes a clock report that its process runs for `share` of the time, and waits `ratio` times as long for a core. Both
 * can be changed through the result. The process is not actually delayed.
 */
export function reportContention(clock: Clock, ratio = 20, share = 0.02) {
  const contention = { ratio, share };
  let times = { runMs: 0, waitMs: 0 };
  let atMs = clock.nowMs() - 1_000;
  clock.schedulerTimes = () => {
    const runMs = contention.share * (clock.nowMs() - atMs);
    atMs = clock.nowMs();
    times = { runMs: times.runMs + runMs, waitMs: times.waitMs + contention.ratio * runMs };
    return times;
  };
  return contention;
}

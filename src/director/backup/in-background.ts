import { type Clock, pause } from '../../base/index.js';

/**
 * Throttles a long-running task. After each millisecond of work it pauses for three times as long, so the event loop is
 * free for calls most of the time. Each part must take less than a millisecond.
 *
 * @param work whether the CPU time goes into `making` the parts or `using` them. The other side only waits for a disk
 *   or a receiver, and is not counted
 */
export async function* inBackground<T>(
  clock: Clock,
  parts: AsyncIterable<T>,
  work: 'making' | 'using',
): AsyncGenerator<T, void, undefined> {
  let workedMs = 0;
  let sinceMs = clock.nowMs();
  for await (const part of parts) {
    if (work === 'making') workedMs += clock.nowMs() - sinceMs;
    else sinceMs = clock.nowMs();
    yield part;
    if (work === 'using') workedMs += clock.nowMs() - sinceMs;
    if (workedMs >= WORK_MS) {
      await pause(clock, Math.min(PAUSE_MS_MAX, workedMs * PAUSE_FACTOR));
      workedMs = 0;
    }
    sinceMs = clock.nowMs();
  }
}

const WORK_MS = 1;
const PAUSE_FACTOR = 3;
/** Caps the pause, because the process may have been suspended during the work. */
const PAUSE_MS_MAX = 20;

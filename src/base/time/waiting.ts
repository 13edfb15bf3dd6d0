import { deferred } from '../deferred.js';
import { type AbortSource, offAbort, onAbort } from '../linked-signals.js';
import { type Clock, LIVENESS_TIMER, type Timer } from './clock.js';
import { STALL_MS } from './process-health.js';

/** Resolves after `delayMs`, or immediately when `signal` is aborted. Does not keep the process alive. */
export function pause(clock: Clock, delayMs: number, signal?: AbortSource): Promise<void> {
  return new Promise((resolve) => {
    if (signal?.aborted === true) {
      resolve();
      return;
    }
    const finish = (): void => {
      timer.cancel();
      offAbort(signal, finish);
      resolve();
    };
    const timer = clock.setTimer(delayMs, finish, { unref: true });
    onAbort(signal, finish);
  });
}

/**
 * Waits for `work`, but at most `timeoutMs` or until `signal` is aborted. Returns whether it finished in time, and rejects
 * if it did so with an error. Does not keep the process alive.
 */
export async function waitAtMost(
  clock: Clock,
  timeoutMs: number,
  work: Promise<unknown> | undefined,
  signal?: AbortSource,
): Promise<boolean> {
  const { promise, resolve, reject } = deferred<boolean>();
  const giveUp = (): void => resolve(false);
  const timer = clock.setTimer(timeoutMs, giveUp, { unref: true });
  if (signal?.aborted === true) giveUp();
  onAbort(signal, giveUp);
  Promise.resolve(work).then(() => resolve(true), reject);
  try {
    return await promise;
  } finally {
    timer.cancel();
    offAbort(signal, giveUp);
  }
}

/**
 * Calls `isDone` immediately and then every `everyMs`, and resolves when it returns true. Its timer keeps the process
 * alive, because nothing else may do so during a graceful shutdown.
 */
export async function pollUntil(clock: Clock, everyMs: number, isDone: () => boolean): Promise<void> {
  while (!isDone()) await new Promise<void>((resolve) => void clock.setTimer(everyMs, resolve));
}

/**
 * A timeout that tolerates stalls of this process. If the timer fires late, for example because of CPU starvation,
 * the awaited data may have arrived but be unread, so `onTimeout` is delayed briefly and can still be cancelled.
 * The timer does not keep the process alive.
 */
export function stallTolerantTimer(
  clock: Pick<Clock, 'nowMs' | 'setTimer'>,
  delayMs: number,
  onTimeout: () => void,
): Timer {
  const dueMs = clock.nowMs() + delayMs;
  let timer = clock.setTimer(
    delayMs,
    () => {
      if (clock.nowMs() - dueMs <= STALL_MS) onTimeout();
      else timer = clock.setTimer(READ_GRACE_MS, onTimeout, { unref: true });
    },
    LIVENESS_TIMER,
  );
  return { cancel: () => timer.cancel() };
}

/** Time to read data that arrived during a stall. */
export const READ_GRACE_MS = 5;

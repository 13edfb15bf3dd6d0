import { type AbortSource, offAbort, onAbort } from '../linked-signals.js';
import type { Clock } from './clock.js';

/** Resolves after `delayMs`, or immediately when `signal` is aborted. Does not keep the process alive. */
export function pause(clock: Pick<Clock, 'setTimer'>, delayMs: number, signal?: AbortSource): Promise<void> {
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
  const { promise, resolve, reject } = Promise.withResolvers<boolean>();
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

import { offAbort, onAbort } from '../linked-signals.js';
import type { Clock, Timer } from './clock.js';

/** Resolves after `delayMs`, or at once when `signal` is aborted. Does not keep the process alive. */
export function pause(clock: Clock, delayMs: number, signal?: AbortSignal): Promise<void> {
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
 * Calls `isDone` now and then every `everyMs`, and resolves when it returns true. Its timer keeps the process alive, because
 * nothing else may do so during an orderly shutdown.
 */
export async function pollUntil(clock: Clock, everyMs: number, isDone: () => boolean): Promise<void> {
  while (!isDone()) await new Promise<void>((resolve) => void clock.setTimer(everyMs, resolve));
}

/**
 * Calls `giveUp` after `delayMs`, because something has not arrived by then. When this process has stood still, for example
 * without a free processor core, the timer is late and what has arrived meanwhile is not read yet. Then `giveUp` is called a
 * moment later, so that it can be cancelled. The timer does not keep the process alive.
 */
export function patientTimer(clock: Clock, delayMs: number, giveUp: () => void): Timer {
  const dueMs = clock.nowMs() + delayMs;
  let timer = clock.setTimer(
    delayMs,
    () => {
      if (clock.nowMs() - dueMs <= STALL_MS) giveUp();
      else timer = clock.setTimer(READ_MS, giveUp, { unref: true });
    },
    { unref: true },
  );
  return { cancel: () => timer.cancel() };
}

/** When a timer is later than this, the process was stopped or had no processor. */
export const STALL_MS = 100;
/** Time to read what has arrived while the process stood still. */
export const READ_MS = 5;

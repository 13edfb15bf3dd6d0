import type { Timer } from '../../base/index.js';
import { isNodeMock, sinonClockOf } from './fake-libraries.js';
import { setTimeout } from './real-timers.js';
import { stepLimitOf } from './step-limit.js';

/** Whether the global `setTimeout` may be that of a test. */
export function hasFakeTimers(): boolean {
  const current = globalThis.setTimeout;
  return current !== setTimeout && current !== realWrapper;
}

/** Sets one of the test's timers, which may never fire. Returns `undefined` if it has set none. */
export function setFakeTimer(delayMs: number, fire: () => void): Timer | undefined {
  const { setTimeout: set, clearTimeout: clear } = globalThis;
  const limit = stepLimitOf(sinonClockOf(set));
  if (limit?.isReached === true) return undefined;
  const handle = set(() => {
    limit?.onTimer();
    fire();
  }, delayMs);
  if (Object.hasOwn(Object(handle), '_onTimeout')) {
    realWrapper = set;
    // A wrapper may track its timers, as zone.js does, so it has to see this one end.
    clear(handle);
    return undefined;
  }
  // A wrapper may hide a real timer behind its handle, which must not keep the process alive.
  handle?.unref?.();
  // `node:test` clears a timer by its position in a queue, which after a reset is that of another timer.
  return { cancel: () => (isNodeMock(set) ? undefined : clear(handle)) };
}

/** A replacement that has turned out to set real timers, such as a spy or a monitoring agent's wrapper. */
let realWrapper: unknown;

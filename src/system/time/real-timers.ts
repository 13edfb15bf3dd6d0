/**
 * The timers of Node.js, even while a test has replaced the global ones with fake timers. The library imports these instead of using
 * the globals: a callback that a test drops would stall a connection for good.
 */
import { performance as nodePerformance } from 'node:perf_hooks';
import timers from 'node:timers';
import { runInNewContext } from 'node:vm';
import { isNodeMock, originalOf } from './fake-libraries.js';
import { rebuildImmediates, rebuildTimeouts, type Timeouts } from './rebuilt-timers.js';

const timeouts: Timeouts = [timers.setTimeout, timers.setInterval].some(isNodeMock)
  ? rebuildTimeouts()
  : {
      setTimeout: originalOf(timers, 'setTimeout'),
      setInterval: originalOf(timers, 'setInterval'),
      clearTimeout: originalOf(timers, 'clearTimeout'),
    };

// The bundler of the type declarations cannot read a destructured export.
export const setTimeout = timeouts.setTimeout;
export const setInterval = timeouts.setInterval;
export const clearTimeout = timeouts.clearTimeout;
export const clearInterval = timeouts.clearTimeout;
export const setImmediate: (run: () => void) => void = isNodeMock(timers.setImmediate)
  ? rebuildImmediates()
  : originalOf(timers, 'setImmediate');
export const queueMicrotask = originalOf(globalThis, 'queueMicrotask');
export const nextTick = originalOf(process, 'nextTick');
export const hrtime = originalOf(process, 'hrtime');
/** Some fake timers replace the global object, and others its methods. */
const realNow: () => number = Object.getPrototypeOf(nodePerformance).now ?? nodePerformance.now;
export const performance = { now: realNow.bind(nodePerformance) };

/** The real `Date.now`. A new context has one that no test has replaced. */
export const realDateMs: () => number = /^function now\(\) \{\s*\[native code\]/.test(String(Date.now))
  ? Date.now
  : runInNewContext('Date.now');

/**
 * Loads a module of Node.js that keeps the timer functions which it finds at that time, and could otherwise keep fake ones.
 * Never import `node:http` instead: that evaluates its lazy exports, which load `node:tls` and `node:http2`.
 */
export function loadWithRealTimers<Module>(name: `node:${string}`): Module {
  const load = (): Module => process.getBuiltinModule(name) as Module;
  const real = { setTimeout, clearTimeout, setInterval, clearInterval, setImmediate };
  const names = ['setTimeout', 'setInterval', 'setImmediate'] as const;
  if (names.every((key) => timers[key] === real[key])) return load();
  const current = Object.fromEntries(Object.entries(timers).filter(([key]) => key in real));
  Object.assign(timers, real);
  try {
    return load();
  } finally {
    Object.assign(timers, current);
  }
}

/** Resolves when the event loop has handled its pending events. */
export function nextIteration(): Promise<void> {
  return new Promise((resolve) => setImmediate(resolve));
}

/** With `ref: false`, the wait does not keep the process alive. */
export function sleep(delayMs: number, { ref = true } = {}): Promise<void> {
  return new Promise((resolve) => {
    const timer = setTimeout(() => resolve(), delayMs);
    if (!ref) timer.unref();
  });
}

import { nextTick } from '../system/index.js';

/** The option `drainOnSignal`. Signals belong to the process, so all its workers share one listener. */

/**
 * Calls `drain` at the first SIGTERM or SIGINT. When all workers have drained, the process exits, unless the program has
 * its own listener for that signal: then it decides when to exit. A second signal has its usual effect.
 *
 * @returns a function that cancels this
 */
export function drainOnSignal(drain: () => Promise<unknown>): () => void {
  // Each copy of the package would take the listener of another for the program's, and none would exit.
  const shared = process as { [ADD_DRAIN]?: typeof addDrain };
  shared[ADD_DRAIN] ??= addDrain;
  return shared[ADD_DRAIN](drain);
}

function addDrain(drain: () => Promise<unknown>): () => void {
  // First in the list, so that listeners which were added with `once` can still be counted.
  if (drains.size === 0) for (const name of SIGNALS) process.prependListener(name, onSignal);
  drains.add(drain);
  return () => {
    if (drains.delete(drain) && drains.size === 0) stopListening();
  };
}

function onSignal(name: NodeJS.Signals): void {
  // Deferred, because the widely used signal-exit package kills the process if its listener is the only one.
  nextTick(stopListening);
  const programListens = process.listenerCount(name) > 1;
  const draining = [...drains].map((drain) => drain());
  drains.clear();
  void Promise.allSettled(draining).then(() => {
    if (!programListens) process.exit();
  });
}

function stopListening(): void {
  for (const name of SIGNALS) process.off(name, onSignal);
}

const ADD_DRAIN = Symbol.for('flotilla-rpc.drainOnSignal');
const drains = new Set<() => Promise<unknown>>();
const SIGNALS = ['SIGTERM', 'SIGINT'] as const;

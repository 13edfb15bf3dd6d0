/**
 * Real timers for a library that is imported while those of `node:test` are enabled, which keep the originals private. Node.js still
 * creates real timers for its own use, and their classes can create more.
 */
import { createHook } from 'node:async_hooks';
import { Socket } from 'node:net';
import { scheduler } from 'node:timers/promises';

export interface Timeouts {
  setTimeout<Args extends unknown[]>(fire: (...args: Args) => void, delayMs: number, ...args: Args): NodeJS.Timeout;
  setInterval(fire: () => void, intervalMs: number): NodeJS.Timeout;
  clearTimeout(timer: NodeJS.Timeout | undefined): void;
}

export function rebuildTimeouts(): Timeouts {
  const sample = resourceOf('Timeout', () => new Socket().setTimeout(1)) as NodeJS.Timeout;
  const Timeout = sample.close().constructor as TimeoutClass;
  return {
    setTimeout: (fire, delayMs, ...args) => new Timeout(fire, delayMs, args, false, true).refresh(),
    setInterval: (fire, intervalMs) => new Timeout(fire, intervalMs, [], true, true).refresh(),
    clearTimeout: (timer) => void timer?.close(),
  };
}

export function rebuildImmediates(): (run: () => void, ...args: unknown[]) => void {
  const Immediate = resourceOf('Immediate', () => scheduler.yield()).constructor as ImmediateClass;
  return (run, ...args) => new Immediate(run, args);
}

type ImmediateClass = new (run: unknown, args: unknown[]) => object;
type TimeoutClass = new (
  fire: unknown,
  delayMs: number,
  args: unknown[],
  repeats: boolean,
  ref: boolean,
) => NodeJS.Timeout;

function resourceOf(wanted: string, create: () => unknown): object {
  let found: object | undefined;
  const hook = createHook({
    init(_id, type, _triggerId, resource) {
      if (type === wanted) found = resource;
    },
  }).enable();
  create();
  hook.disable();
  if (found === undefined) throw new Error('import flotilla-rpc before you enable mock timers');
  return found;
}

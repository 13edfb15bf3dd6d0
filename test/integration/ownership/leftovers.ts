import { createHook } from 'node:async_hooks';
import { readdirSync, readlinkSync } from 'node:fs';
import { setTimeout as sleep } from 'node:timers/promises';
import { expect } from 'chai';

/** The process has one watchdog, one event-loop meter and one check for unclosed clients. */
const OF_NO_CALL = /watchdog\.js|loop-meter\.js|unclosed-clients\.js/;
/** Nodes let their short pauses expire. */
const SHORT_TIMER_MS = 1_500;

/** Records the timers, threads and processes that the product creates and has not released, and uncaught errors. */
export class Leftovers implements Disposable {
  readonly uncaught: unknown[] = [];
  /** Set it when the cluster has closed. A long timer that fires afterwards was left behind too. */
  isClosed = false;
  private readonly longTimers = new Set<number>();
  private readonly expired: string[] = [];
  private readonly resources = new Map<number, string>();
  private readonly onUncaught = (error: unknown) => this.uncaught.push(error);
  private readonly hook = createHook({
    init: (id, type, _trigger, resource) => {
      if (!['Timeout', 'WORKER', 'PROCESSWRAP'].includes(type)) return;
      const { stack = '' } = new Error(type);
      if (!stack.includes('/dist/src/') || OF_NO_CALL.test(stack)) return;
      this.resources.set(id, stack);
      if (Reflect.get(resource, '_idleTimeout') > SHORT_TIMER_MS) this.longTimers.add(id);
    },
    before: (id) => {
      if (this.isClosed && this.longTimers.has(id)) this.expired.push(this.resources.get(id)!);
    },
    destroy: (id) => this.resources.delete(id),
  }).enable();

  constructor() {
    process.on('uncaughtException', this.onUncaught).on('unhandledRejection', this.onUncaught);
  }

  list(): string[] {
    return [...this.resources.values(), ...this.expired];
  }

  [Symbol.dispose](): void {
    this.hook.disable();
    process.off('uncaughtException', this.onUncaught).off('unhandledRejection', this.onUncaught);
  }
}

/** Waits until nothing remains, or fails with what does. The wait is far shorter than any timeout of the calls. */
export async function expectNone(what: string, remaining: () => readonly unknown[]): Promise<void> {
  for (let polls = 0; polls < 2_000 && remaining().length > 0; polls++) await sleep(10);
  expect(remaining(), `${what}: ${remaining().join('\n')}`).to.deep.equal([]);
}

export function openFiles(): string[] {
  return readdirSync('/proc/self/fd').flatMap((fd) => {
    try {
      return [readlinkSync(`/proc/self/fd/${fd}`)];
    } catch {
      return [];
    }
  });
}

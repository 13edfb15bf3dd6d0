import { setTimeout as wait } from 'node:timers/promises';

/** What the demo is currently waiting for, shown in its notices and errors. The only timeout is in `main.ts`. */
export const waitingFor = new Set<string>();
/** When one of those waits last ended. That is progress, even if nothing is printed. */
export const lastWait = { endedMs: 0 };

/** Waits until `holds` returns true. `what` completes the sentence "waiting until ...". */
export async function until(what: string, holds: () => boolean): Promise<void> {
  await during(what, async () => {
    while (!holds()) await wait(5);
  });
}

/** Waits until `find` resolves to a value, and returns it. */
export async function untilAsync<T>(what: string, find: () => Promise<T | undefined>): Promise<T> {
  return await during(what, async () => {
    for (;;) {
      const found = await find();
      if (found !== undefined) return found;
      await wait(50);
    }
  });
}

/** Runs `work`, and lists `what` in `waitingFor` meanwhile. */
export async function during<T>(what: string, work: () => Promise<T>): Promise<T> {
  waitingFor.add(what);
  try {
    return await work();
  } finally {
    waitingFor.delete(what);
    lastWait.endedMs = performance.now();
  }
}

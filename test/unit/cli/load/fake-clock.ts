import { offAbort, onAbort } from '../../../../src/base/index.js';
import type { LoadClock } from '../../../../src/cli/load/run-load.js';

/** Virtual time: `run` advances it from one wake-up to the next until `work` has settled. */
export class FakeLoadClock implements LoadClock {
  private now = 0;
  /** The next to wake is last. */
  private readonly sleepers: { readonly atMs: number; readonly wake: () => void }[] = [];

  nowMs(): number {
    return this.now;
  }

  sleep(durationMs: number, signal?: AbortSignal): Promise<void> {
    if (signal?.aborted === true) return Promise.resolve();
    return new Promise((resolve) => {
      const atMs = this.now + durationMs;
      const wake = (): void => {
        offAbort(signal, wake);
        resolve();
      };
      onAbort(signal, wake);
      this.sleepers.splice(this.sleepers.findLastIndex((other) => other.atMs > atMs) + 1, 0, { atMs, wake });
    });
  }

  async run<T>(work: Promise<T>): Promise<T> {
    let settled = false;
    const done = (): void => {
      settled = true;
    };
    work.then(done, done);
    for (;;) {
      // After one event-loop iteration, everything that the last step triggered has happened.
      await new Promise((resolve) => setImmediate(resolve));
      if (settled) return await work;
      const next = this.sleepers.pop();
      if (next === undefined) throw new Error(`nothing can happen any more at ${this.now} ms`);
      this.now = Math.max(this.now, next.atMs);
      next.wake();
    }
  }
}

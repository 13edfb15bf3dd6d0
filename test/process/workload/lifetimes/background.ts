import { setTimeout as sleep } from 'node:timers/promises';

/** Tasks that run alongside the rounds. A task that fails adds a fault, which fails the current round. */
export class Background {
  private readonly faults: string[];
  private readonly finishing = new AbortController();
  private readonly tasks: Promise<unknown>[] = [];
  /** Aborted when the tasks should end. */
  readonly signal: AbortSignal = this.finishing.signal;

  constructor(faults: string[]) {
    this.faults = faults;
  }

  run(name: string, task: () => Promise<void>): void {
    this.tasks.push(
      task().catch((error) => this.faults.push(`${name}: ${error.reason ?? error.name}: ${error.message}`)),
    );
  }

  /** Runs the task again and again, each time after the pause. */
  repeat(name: string, task: () => Promise<unknown>, pauseMs = 0): void {
    const { signal } = this;
    this.run(name, async () => {
      while (!signal.aborted) {
        if (pauseMs > 0) await sleep(pauseMs, undefined, { signal }).catch(() => undefined);
        if (!signal.aborted) await task();
      }
    });
  }

  /** Stops repeating, and waits for the running tasks. */
  async finish(): Promise<void> {
    this.finishing.abort();
    await Promise.all(this.tasks);
  }
}

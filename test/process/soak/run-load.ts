import { fork } from 'node:child_process';
import { once } from 'node:events';
import { fileURLToPath } from 'node:url';
import type { LoadEvent, LoadPlan } from './load-process.js';

/** What the clients have done. */
export interface LoadCounts {
  readonly done: number;
  /** Failed operations and ejected workers. */
  readonly failed: number;
  readonly lastError: string | undefined;
}

export interface LoadOutcome extends LoadCounts {
  readonly startMs: number;
  /** The clients' warnings and failures. */
  readonly log: string;
}

/** Runs the load process until its last call has ended. Reports each failure immediately. */
export async function runLoad(
  plan: LoadPlan,
  env: Readonly<Record<string, string>>,
  onProgress?: (line: string) => void,
): Promise<LoadOutcome> {
  const child = fork(LOAD, [JSON.stringify(plan)], { env: { ...process.env, ...env } });
  let startMs = Date.now();
  let [done, failed] = [0, 0];
  let lastError: string | undefined;
  let log = '';
  const elapsed = (): string => `${Math.round((Date.now() - startMs) / 1_000)} s`;
  const note = (text: string): void => {
    log += `clients at ${elapsed()}: ${text}\n`;
    onProgress?.(`${elapsed()}: ${text}`);
  };
  const fail = (text: string): void => {
    failed += 1;
    lastError = text;
    note(`FAILURE: ${text}`);
  };
  child.on('message', (event: LoadEvent) => {
    switch (event.type) {
      case 'started':
        startMs = Date.now();
        break;
      case 'warning':
        note(event.text);
        break;
      case 'failure':
        fail(event.text);
        break;
      default:
        done = event.done;
        onProgress?.(`${elapsed()} of ${plan.durationMs / 1_000} s: ${done} done, ${failed} failed`);
        if (event.type === 'finished') child.disconnect();
    }
  });
  const watchdog = setTimeout(() => {
    fail('an operation has never ended');
    child.kill('SIGKILL');
  }, plan.durationMs + OVERTIME_MS);
  const [code, signal] = await once(child, 'exit');
  clearTimeout(watchdog);
  if (code !== 0 && !child.killed) fail(`the load process exited with ${code ?? signal}`);
  return { startMs, done, failed, lastError, log };
}

const LOAD = fileURLToPath(new URL('./load-process.js', import.meta.url));
const OVERTIME_MS = 180_000;

import type { ChildProcess } from 'node:child_process';

/** Twice what `flotilla up` may need by default: 15 s for its workers, and then 15 s for its directors. */
const EXIT_TIMEOUT_MS = 60_000;

/**
 * Waits for a process that was asked to stop.
 *
 * @param ended resolves when the process has exited and its output is closed
 * @throws Error with the command and its output if that takes more than `timeoutMs`. The process is then killed.
 */
export async function expectExit<T>(
  child: ChildProcess,
  ended: Promise<T>,
  output: () => string,
  timeoutMs = EXIT_TIMEOUT_MS,
): Promise<T> {
  let problem: string | undefined;
  const timer = setTimeout(() => {
    const wasRunning = child.kill('SIGKILL');
    problem = wasRunning ? 'has not exited' : 'has left a child process running';
    // Its child processes may keep the pipes open.
    child.stdout?.destroy();
    child.stderr?.destroy();
  }, timeoutMs);
  const result = await ended.finally(() => clearTimeout(timer));
  if (problem === undefined) return result;
  const name = `process ${child.pid} (${child.spawnargs.join(' ')})`;
  throw new Error(`${name} ${problem} ${timeoutMs} ms after it was asked to stop; it printed:\n${output()}`);
}

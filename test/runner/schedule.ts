import { SIMULATION_HEAP } from '../support/simulation-heap.js';
import { type FileResult, fileFailure } from './messages.js';
import { mayRetry } from './retries.js';
import { isDeterministic, isExclusive, isLong, needsOwnProcess, testTimeoutMs } from './test-files.js';
import { type Priority, TestProcess } from './test-process.js';

export interface ScheduleOptions {
  readonly deterministicJobs: number;
  readonly socketJobs: number;
  readonly grep: string | undefined;
  /** Called when a file has run, and again if it is retried. */
  readonly onResult: (result: FileResult) => void;
  readonly onRetry: (file: string) => void;
}

/**
 * Runs test files. Socket tests depend on timing, so they have the cores, and deterministic tests use the CPU time that they
 * leave. A failed file that may be retried runs again at the end, alone.
 */
export async function runFiles(files: readonly string[], options: ScheduleOptions): Promise<void> {
  const { deterministicJobs, socketJobs } = options;
  const deterministic = files.filter(isDeterministic);
  // Longer files start first, so that the jobs end together. Process tests take longer than integration tests.
  const shared = files.filter((file) => !isDeterministic(file) && !isExclusive(file)).reverse();
  shared.sort((a, b) => Number(isLong(b)) - Number(isLong(a)));
  const failed: string[] = [];
  const drain = async (queue: string[], jobs: number, priority: Priority): Promise<void> => {
    const job = async (): Promise<void> => {
      while (queue.length > 0) {
        const last = await runInOneProcess(queue, priority, options);
        if (last.failed.length > 0) failed.push(last.file);
      }
    };
    await Promise.all(Array.from({ length: jobs }, job));
  };

  const hasSocketTests = deterministic.length < files.length;
  const background = drain(deterministic, hasSocketTests ? deterministicJobs : 0, 'low');
  await drain(shared, socketJobs, 'normal');
  for (const file of files.filter(isExclusive)) await drain([file], 1, 'normal');
  // The rest must not yield to other programs on a busy machine. Only root can raise a priority, so new processes take over.
  await Promise.all([background, drain(deterministic.splice(0), deterministicJobs, 'normal')]);

  for (const file of failed.filter(mayRetry)) {
    options.onRetry(file);
    await drain([file], 1, 'normal');
  }
}

/**
 * Takes files from the queue until it is empty or one fails, because a failed test may leave sockets and timers behind.
 * Resolves to the last result.
 */
async function runInOneProcess(queue: string[], priority: Priority, options: ScheduleOptions): Promise<FileResult> {
  const { grep, onResult } = options;
  const child = new TestProcess(priority, queue.every(isDeterministic) ? SIMULATION_HEAP : []);
  const files: string[] = [];
  let result: FileResult;
  do {
    result = await child.run({ file: queue.shift()!, grep });
    files.push(result.file);
    onResult(result);
  } while (result.failed.length === 0 && queue.length > 0 && ![result.file, queue[0]!].some(needsOwnProcess));
  const problem = await child.close(testTimeoutMs());
  // Any of the files may be the cause, so a retry of the last one would prove nothing.
  if (problem !== undefined && result.failed.length === 0) {
    onResult(fileFailure(`the exit after ${result.file}`, `${problem}; it ran ${files.join(', ')}`));
  }
  return result;
}

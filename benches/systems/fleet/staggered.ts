import { type Clock, pause } from '../../../src/base/index.js';

/** Starts `count` tasks at equal intervals within `durationMs`, and resolves to their results. */
export function staggered<Result>(
  clock: Clock,
  count: number,
  durationMs: number,
  task: (index: number) => Promise<Result>,
): Promise<Result[]> {
  const tasks = Array.from({ length: count }, async (_, index) => {
    await pause(clock, (durationMs * index) / count);
    return await task(index);
  });
  return Promise.all(tasks);
}

import { defineService, type Implementation, implement, serverStream, unary } from '../../../../src/index.js';

export interface Job {
  /** Different for each call. */
  readonly id: number;
  readonly workMs: number;
}

/** The service of the workers. They do some work and return their id. */
export const Jobs = defineService('jobs', {
  /** May run twice. */
  read: unary<Job, string>({ idempotent: true }),
  /** Must not run twice. */
  write: unary<Job, string>(),
  /** Sends the numbers from 1 to 5. */
  count: serverStream<Job, number>({ idempotent: true }),
});

/** @param onExecuted receives the id of each call when its execution begins */
export function jobsService(worker: string, onExecuted: (id: number) => void): Implementation {
  const run = async ({ id, workMs }: Job): Promise<string> => {
    onExecuted(id);
    await work(workMs);
    return worker;
  };
  return implement(Jobs, {
    read: run,
    write: run,
    async *count({ id, workMs }) {
      onExecuted(id);
      for (let number = 1; number <= 5; number += 1) {
        await work(workMs / 5);
        yield number;
      }
    },
  });
}

function work(ms: number): Promise<void> {
  return new Promise((resolve) => setTimeout(resolve, ms));
}

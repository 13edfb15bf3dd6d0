import { defineService, type Implementation, implement, serverStream, unary } from '../../../../src/index.js';

export interface Job {
  /** Different for each call. */
  readonly id: number;
  readonly workMs: number;
  /** Makes the request large. The reply and each message of a stream get the same size. */
  readonly padding: Uint8Array;
}

/** The service of the workers. They do some work and return the padding. */
export const Jobs = defineService('jobs', {
  /** May run twice. */
  read: unary<Job, Uint8Array>({ idempotent: true }),
  /** Must not run twice. */
  write: unary<Job, Uint8Array>(),
  /** Sends the numbers from 1 to 5. */
  count: serverStream<Job, { number: number; padding: Uint8Array }>({ idempotent: true }),
});

/** @param onExecuted receives the id of each call when its execution begins */
export function jobsService(onExecuted: (id: number) => void): Implementation {
  const run = async ({ id, workMs, padding }: Job): Promise<Uint8Array> => {
    onExecuted(id);
    await work(workMs);
    return padding;
  };
  return implement(Jobs, {
    read: run,
    write: run,
    async *count({ id, workMs, padding }) {
      onExecuted(id);
      for (let number = 1; number <= 5; number += 1) {
        await work(workMs / 5);
        yield { number, padding };
      }
    },
  });
}

function work(ms: number): Promise<void> {
  return new Promise((resolve) => setTimeout(resolve, ms));
}

import { defineActor, implementActor } from '../../../../src/actors/index.js';
import { defineService, type Implementation, implement, serverStream, unary } from '../../../../src/index.js';

export interface Work {
  /** Different for each call. */
  readonly id: number;
  readonly workMs: number;
  /** Makes the request large. The reply and each message of a stream get the same size. */
  readonly padding: Uint8Array;
}

/** The methods that clients call. They do some work and return the padding. */
export const Calls = defineService('calls', {
  /** May run twice. */
  read: unary<Work, Uint8Array>({ idempotent: true }),
  /** Must not run twice. */
  write: unary<Work, Uint8Array>(),
  /** Sends the numbers from 1 to 5. */
  count: serverStream<Work, { number: number; padding: Uint8Array }>({ idempotent: true }),
});

/** The methods that run as jobs. They do some work and return the id. */
export const Tasks = defineService('tasks', {
  repeatable: unary<Task, number>({ idempotent: true }),
  once: unary<Task, number>(),
});

type Task = Omit<Work, 'padding'>;

/** An actor that appends an item, and returns all its items. */
export const List = defineActor('list', { append: unary<number, readonly number[]>() });

/** @param onExecuted receives `call ID` or `job ID` when an execution begins */
export function workerServices(onExecuted: (what: string) => void): Implementation[] {
  const runTask = async ({ id, workMs }: Task): Promise<number> => {
    onExecuted(`job ${id}`);
    await work(workMs);
    return id;
  };
  const lists = implementActor(List, {
    state: (): readonly number[] => [],
    handlers: {
      async append(list, item) {
        await list.save([...list.state, item]);
        return list.state;
      },
    },
  });
  return [implementCalls(onExecuted), implement(Tasks, { repeatable: runTask, once: runTask }), lists];
}

function implementCalls(onExecuted: (what: string) => void): Implementation {
  const run = async ({ id, workMs, padding }: Work): Promise<Uint8Array> => {
    onExecuted(`call ${id}`);
    await work(workMs);
    return padding;
  };
  return implement(Calls, {
    read: run,
    write: run,
    async *count({ id, workMs, padding }) {
      onExecuted(`call ${id}`);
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

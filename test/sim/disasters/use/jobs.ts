import { jobs } from '../../../../src/jobs/index.js';
import { defineService, type Implementation, implement, unary } from '../../../../src/rpc/index.js';
import type { AppUser, AppWorker } from '../machines.js';
import { loop } from './loop.js';

interface Task {
  readonly number: number;
  readonly workMs: number;
}

/** Both methods return the number of their task. */
const Tasks = defineService('tasks', { safe: unary<Task, number>({ idempotent: true }), once: unary<Task, number>() });

interface JobRecord {
  readonly method: 'safe' | 'once';
  readonly submittedMs: number;
  /** When its handlers started. */
  startsMs: number[];
  /** `waiting`, `succeeded` or the error. */
  outcome: string;
  isAlive(): boolean;
}

/** The jobs of all clients, by their numbers. */
export class JobRecords {
  readonly all: JobRecord[] = [];

  /** Earlier jobs have an outcome, if only that they are lost, and a later one has succeeded. Returns the problem, if any. */
  stalledSince(sinceMs: number): string | undefined {
    const { all } = this;
    const waiting = all.findIndex((job) => job.submittedMs < sinceMs && job.outcome === 'waiting' && job.isAlive());
    if (waiting >= 0) return `a client still waits for the job ${waiting}: ${JSON.stringify(all[waiting])}`;
    const hasSucceeded = all.some(({ submittedMs, outcome }) => submittedMs >= sinceMs && outcome === 'succeeded');
    return hasSucceeded ? undefined : 'no new job has succeeded';
  }

  forgetSince(sinceMs: number): void {
    for (const job of this.all) job.startsMs = job.startsMs.filter((atMs) => atMs < sinceMs);
  }

  check(): string | undefined {
    const number = this.all.findIndex(({ method, startsMs }) => method === 'once' && startsMs.length > 1);
    if (number < 0) return undefined;
    return `the job ${number} is not idempotent, and has run twice: ${JSON.stringify(this.all[number])}`;
  }
}

export function implementTasks({ world, process }: AppWorker): Implementation {
  const run = async ({ number, workMs }: Task): Promise<number> => {
    world.jobs.all[number]?.startsMs.push(world.nowMs);
    await new Promise<void>((resolve) => void process.setTimer(workMs, resolve));
    return number;
  };
  return implement(Tasks, { safe: run, once: run });
}

/** Submits jobs, some of them delayed, and waits for their results without a timeout. */
export function startJobs(user: AppUser): void {
  const { machine, client, random, isAlive } = user;
  const { world } = machine;
  const tasks = jobs(client).service(Tasks);
  loop(user, 2_000, () => {
    const method = random.chance(0.5) ? 'safe' : 'once';
    const record: JobRecord = { method, submittedMs: world.nowMs, startsMs: [], outcome: 'waiting', isAlive };
    const number = world.jobs.all.push(record) - 1;
    const onFailed = world.expectSuccess(`the job ${number} of ${machine.id}`);
    const options = random.chance(0.3) ? { delayMs: random.int(2_000) } : {};
    tasks[method]({ number, workMs: random.float() ** 2 * 3_000 }, options)
      .then((job) => job.result())
      .then(
        (result) => {
          record.outcome = 'succeeded';
          if (result !== number) world.checks.fail(`the job ${number} has the result of the job ${result}`);
        },
        (error: unknown) => {
          record.outcome = String(error);
          onFailed(error);
        },
      );
  });
}

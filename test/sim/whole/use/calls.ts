import { RpcError } from '../../../../src/base/index.js';
import { withoutInputConsumed } from '../../../../src/rpc/index.js';
import type { User } from '../client-machine.js';
import { type Job, Jobs, type Part } from '../worker-machine.js';

const METHODS = ['read', 'read', 'read', 'write', 'write', 'count', 'count', 'add', 'double'] as const;
type Method = (typeof METHODS)[number];

/** Whether the method may be executed more than once for one call. */
export function isIdempotent({ method }: { readonly method: Method }): boolean {
  return method === 'read' || method === 'count';
}

/** Calls with a short timeout may time out without any fault, because the work takes that long. */
export function hasFailed({ error, startedMs, endedMs = startedMs, timeoutMs }: CallRecord): boolean {
  const isLate = error?.reason === 'DEADLINE' || endedMs - startedMs >= timeoutMs;
  return error !== undefined && (!isLate || timeoutMs > PATIENT_MS);
}

/** A call and its outcome. */
export interface CallRecord {
  readonly id: number;
  readonly method: Method;
  readonly client: string;
  readonly startedMs: number;
  readonly timeoutMs: number;
  /** The processes of the workers that the client knew when the call began. */
  readonly known: readonly string[];
  /** How many retries the client's budget had denied when the call began. */
  readonly retriesDenied: number;
  /** Whether the process that made the call still runs. */
  isAlive(): boolean;
  endedMs?: number;
  error?: RpcError;
  /** Whether a reply of a stream has reached the caller. After that, the stream is not reopened at another worker. */
  hasReplies?: boolean;
}

/** All calls of a run, and which of them workers have executed. */
export class Calls {
  readonly records: CallRecord[] = [];
  /** How often each call was executed, by its id. */
  readonly executed = new Map<number, number>();

  /** Whether every call has a result. */
  get isIdle(): boolean {
    return this.records.every(({ endedMs, isAlive }) => endedMs !== undefined || !isAlive());
  }
}

/** Calls workers in a loop. */
export function startCalls(user: User): void {
  const { machine, random, client, isAlive } = user;
  const { world, process } = machine;
  const jobs = client.service(Jobs);
  const next = (): void => void process.setTimer(random.float() * 250 * world.options.pauseFactor, begin);
  const begin = (): void => {
    if (world.isQuiet) return;
    next();
    const { records } = world.calls;
    const method = METHODS[random.int(METHODS.length)] ?? 'read';
    const timeoutMs = 200 + random.float() ** 2 * 8_000;
    const record: CallRecord = {
      id: records.length,
      method,
      client: machine.id,
      startedMs: world.clock.nowMs(),
      timeoutMs,
      known: client.workers().map(({ instance }) => instance),
      retriesDenied: client.stats().retriesDenied,
      isAlive,
    };
    records.push(record);
    const job: Job = { id: record.id, workMs: random.float() ** 4 * 500 };
    world.expectEnd(machine, timeoutMs, `the call ${record.id} (${method})`, () => record.endedMs !== undefined);
    const ended = (error?: unknown): void => {
      if (record.endedMs !== undefined) throw new Error(`the call ${record.id} has two results`);
      record.endedMs = world.clock.nowMs();
      if (error === undefined) return;
      record.error = RpcError.from(withoutInputConsumed(error));
      world.checks.callFailed(record);
    };
    const pauseMs = random.float() ** 4 * 100;
    async function* parts(): AsyncGenerator<Part> {
      for (const value of NUMBERS) {
        yield { id: record.id, value };
        await new Promise<void>((resolve) => void process.setTimer(pauseMs, resolve));
      }
    }
    /** Expects multiples of the numbers from 1 to 5, in order. */
    const read = async (answers: AsyncIterable<number>, factor: number): Promise<void> => {
      let count = 0;
      for await (const answer of answers) {
        count += 1;
        record.hasReplies = true;
        if (answer !== count * factor)
          world.checks.fail(`the stream ${record.id} brought ${answer} instead of ${count * factor}`);
      }
      if (count !== NUMBERS.length)
        world.checks.fail(`the stream ${record.id} ended without an error after ${count} of ${NUMBERS.length}`);
    };
    const add = async (): Promise<void> => {
      const sum = await jobs.add(parts(), { timeoutMs });
      if (sum !== 15) world.checks.fail(`the call ${record.id} has the sum ${sum} instead of 15`);
    };
    const make = {
      read: () => jobs.read(job, { timeoutMs }),
      write: () => jobs.write(job, { timeoutMs }),
      count: () => read(jobs.count(job, { timeoutMs }), 1),
      add,
      double: () => read(jobs.double(parts(), { timeoutMs }), 2),
    };
    const done: Promise<unknown> = make[method]();
    done.then(() => ended(), ended);
  };
  next();
}

const NUMBERS = [1, 2, 3, 4, 5];
const PATIENT_MS = 3_000;

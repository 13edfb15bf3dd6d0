import { CLIENT_PERMISSIONS } from '../../../src/access/rules.js';
import { loadJobBroker } from '../../../src/director/jobs.js';
import {
  type CallContext,
  defineService,
  type Implementation,
  implement,
  type Options,
  RpcError,
  type Service,
  serverStream,
  silentLogger,
  unary,
  type Worker,
} from '../../../src/index.js';
import { type Job, jobOf, jobs } from '../../../src/jobs/index.js';
import { loadJobRunner } from '../../../src/worker/jobs.js';
import { SimulatedCluster } from '../cluster/simulated-cluster.js';

/** What a handler does. */
export interface Task {
  readonly ms?: number;
  /** It throws in this many attempts. */
  readonly failures?: number;
  readonly error?: 'final' | 'unexecuted';
  readonly ignoresSignal?: boolean;
  readonly resultBytes?: number;
  readonly data?: Uint8Array;
  /** It demands this permission. */
  readonly permission?: string;
  /** It throws immediately on the workers in `broken`. */
  readonly needsBrowser?: boolean;
  /** It first submits these, with the ids `ID/0` and so on, and waits for them. By default they have its own method. */
  readonly children?: readonly Task[];
  readonly childMethod?: string;
}

export const Work = defineService('work', {
  safe: unary<Task, string>({ idempotent: true }),
  once: unary<Task, string>(),
  single: unary<Task, string>({ idempotent: true, concurrency: 1 }),
  ordered: unary<Task, string>({ idempotent: true, concurrencyPerKey: 1 }),
  steps: serverStream<number, number>({ idempotent: true }),
});

/** The same service, as workers and clients define it that share its jobs. */
export function shared<S extends Service>({ name, methods }: S): S {
  const declared = Object.entries(methods).map(([method, definition]) => [method, { ...definition, shared: true }]);
  return defineService(name, Object.fromEntries(declared)) as S;
}

export interface Run {
  readonly id: string;
  readonly attempt: number;
  readonly isLastAttempt?: boolean;
  readonly atMs: number;
  readonly worker: Worker;
  readonly context: CallContext;
  hasEnded: boolean;
}

/**
 * A simulated cluster whose workers record their runs. The result of a job is the position of its run.
 *
 * @param segmentBytes gives the directors disks
 */
export async function jobCluster(seed = 'jobs', directorCount = 1, options: Options = {}, segmentBytes?: number) {
  await Promise.all([loadJobBroker(), loadJobRunner()]);
  const cluster = new SimulatedCluster(seed, options, segmentBytes);
  const warnings: string[] = [];
  const warn = (fields: object, message: string) => void warnings.push(`${message} ${JSON.stringify(fields)}`);
  const logger = { ...silentLogger, warn, child: () => logger };
  cluster.logger = logger;
  const directors = await cluster.directors(directorCount);
  const client = cluster.client();
  const operator = cluster.client('operator');
  await cluster.run(operator.admin.setAccess('client:*', [...CLIENT_PERMISSIONS, 'configure:*']));
  const runs: Run[] = [];
  const hooks = { onRun(_run: Run) {} };
  const broken = new Set<Worker>();
  let count = 0;
  function start(director = 1, others: readonly Implementation[] = [], service = Work): Worker {
    const sleep = (ms: number, signal?: AbortSignal) =>
      new Promise<void>((resolve, reject) => {
        cluster.process(worker).setTimer(ms, resolve);
        signal?.addEventListener('abort', () => reject(signal.reason));
      });
    async function handle(task: Task, context: CallContext) {
      const { ms = 0, failures = 0, error, ignoresSignal, resultBytes = 0 } = task;
      if (task.permission !== undefined) context.peer.demand(task.permission);
      const run = {
        id: 'call',
        attempt: 1,
        ...jobOf(context),
        atMs: cluster.clock.nowMs(),
        worker,
        context,
        hasEnded: false,
      };
      hooks.onRun(run);
      const position = runs.push(run) - 1;
      if (task.needsBrowser && broken.has(worker)) {
        run.hasEnded = true;
        throw new Error('the browser has been closed');
      }
      if (task.children !== undefined) await runChildren(run, task);
      await sleep(ms, ignoresSignal ? undefined : context.signal).finally(() => Object.assign(run, { hasEnded: true }));
      if (run.attempt > failures) return `${position}`.padEnd(resultBytes);
      if (error === 'final') throw new RpcError('NOT_FOUND', 'no such video', { details: { video: 7 } });
      if (error === 'unexecuted') throw new RpcError('UNAVAILABLE', 'later', { retryable: true, maybeExecuted: false });
      throw new Error('no space');
    }
    async function* steps(last: number) {
      for (let step = 1; step <= last; step += 1) yield await sleep(1_000).then(() => step);
    }
    const services = [implement(service, { safe: handle, once: handle, single: handle, ordered: handle, steps })];
    const worker = cluster.worker(`w${++count}`, [...services, ...others], undefined, director);
    return worker;
  }
  return {
    cluster,
    directors,
    client,
    runs,
    hooks,
    broken,
    warnings,
    start,
    operator,
    work: jobs(client).service(Work),
    run: <T>(promise: Promise<T>) => cluster.run(promise, 600_000),
    advance: (ms: number) => cluster.clock.advance(ms),
    ids: () => runs.map(({ id }) => id).join(' '),
    leader: () => directors.find((director) => director.group(0).leadership.isLeading),
    kill(node: object) {
      cluster.kill(node);
      cluster.process(node).kill();
    },
    setConnected(worker: Worker, isConnected: boolean) {
      for (const { address } of directors) cluster.network[isConnected ? 'heal' : 'cut'](worker.address, address);
    },
  };
}

async function runChildren(run: Run, { children = [], childMethod }: Task): Promise<void> {
  const { context } = run;
  const items = children.map((input, at) => ({ id: `${run.id}/${at}`, input }));
  try {
    const method = jobs(context.client).method(childMethod ?? context.method);
    const submitted = await method.all(items, { parent: context, attempts: 1 });
    await Promise.all(submitted.map((child) => child.result()));
  } catch (error) {
    run.hasEnded = true;
    throw error;
  }
}

/** `count` items for `all`. */
export function itemsOf<Input>(count: number, input: Input): { input: Input }[] {
  return Array.from({ length: count }, () => ({ input }));
}

/** For each job, `succeeded` or the reason of its error. */
export function outcomesOf(all: readonly Job[]): Promise<string[]> {
  return Promise.all(
    all.map((job) =>
      job.result().then(
        () => 'succeeded',
        ({ reason }) => reason,
      ),
    ),
  );
}

import { randomInt } from 'node:crypto';
import { isRecord, LIMITS, OPTION, operationError, RpcError } from '../base/index.js';
import { encodeRequest, txnCommandOf } from '../metadata/index.js';
import {
  type CallContext,
  type Caller,
  type ClientMethod,
  type ClusterCallOptions,
  type MethodRef,
  type Methods,
  methodRef,
  type OutputOf,
  type Service,
  withPropagatedHeaders,
} from '../rpc/index.js';
import { directorsOf, type JobServiceClient } from './directors.js';
import { type Job, JobHandle } from './job.js';
import { JobNames } from './job-names.js';
import {
  BY_NAME,
  type JobListOptions,
  type JobOptions,
  type JobSelection,
  type JobSettingsChange,
  readOptions,
  type SubmitOptions,
  submissionOf,
} from './options.js';
import { readPages } from './pages.js';
import { fromBytes, type SubmitRequest } from './protocol/messages.js';
import { runningAttemptOf } from './protocol/running-attempt.js';
import type { JobQueueStatus, JobSettings, JobStatus } from './protocol/status.js';
import { changeJobs } from './selection.js';
import { submitInParts } from './staged-submit.js';

export type {
  JobAttempt,
  JobAttemptError,
  JobError,
  JobPriority,
  JobQueueStatus,
  JobSettings,
  JobState,
  JobStatus,
} from './protocol/status.js';
export type { JobBacklog, JobWaitKind, JobWaitReason } from './protocol/wait-reason.js';

/**
 * Returns the durable jobs of a client's cluster. A job is an ordinary call that the directors store first, so it outlives its
 * caller, its worker and a restart of the cluster.
 *
 * ```ts
 * const { transcode } = jobs(client).service(Videos);
 * await transcode(input, { id: 'order-17' });
 * const output = await transcode.get('order-17').result(); // in any process
 * ```
 *
 * @throws RpcError `INPUT_INVALID` if `client` is not a client
 */
export function jobs(client: JobCaller): Jobs {
  if (typeof client?.unary !== 'function')
    throw operationError('INPUT_INVALID', 'jobs() takes a ClusterClient or context.client');
  const known = BY_CLIENT.get(client);
  if (known !== undefined) return known;
  const directors = directorsOf(client);
  const own: Jobs = {
    service: <M extends Methods>(service: Service<M>) => {
      const methods = Object.keys(service.methods).map((name) => [
        name,
        jobMethod(methodRef(service as Service, name), directors),
      ]);
      return Object.fromEntries(methods) as JobClient<M>;
    },
    method: (name) => own.methodWith(String(name)),
    methodWith: (name, definition = BY_NAME) => jobMethod({ name, definition }, directors),
    queues: () => directors.queues({}),
  };
  BY_CLIENT.set(client, own);
  return own;
}

/** Returns the job that a handler is running, or `undefined` in a direct call. */
export function jobOf<Progress = unknown>(context: Pick<CallContext, 'headers'>): CurrentJob<Progress> | undefined {
  const running = runningAttemptOf(context);
  if (running === undefined) return undefined;
  const { id, attempt, isLastAttempt, progress } = running;
  const job = { id, attempt, isLastAttempt };
  return progress === undefined ? job : { ...job, progress: fromBytes(Buffer.from(progress, 'base64')) as Progress };
}

/** The job that a handler is running. */
export interface CurrentJob<Progress = unknown> {
  readonly id: string;
  /** Counts from 1. An attempt that was lost or aborted is repeated with the same number. */
  readonly attempt: number;
  /**
   * Whether an error ends the job, because it has used its `attempts`, or because its method is not idempotent. The failure of
   * a whole batch is not the job's own error.
   */
  readonly isLastAttempt: boolean;
  /** The last message that an earlier attempt has yielded, of an unchecked type. After a crash or a restore it can be an older one. */
  readonly progress?: Progress;
}

/** A `ClusterClient`, or a handler's `context.client`. */
export type JobCaller = Caller<ClusterCallOptions>;

export interface Jobs {
  /** The jobs of a service or an actor type. The input of an actor's job is `{ key, input }`. */
  service<M extends Methods>(service: Service<M>): JobClient<M>;
  /** The jobs of a method by its full name, `service.method`. */
  method(name: string): JobMethod;
  /** Like `method`, for a caller that may have the definition. @internal */
  methodWith(name: string, definition?: MethodRef['definition']): JobMethod;
  /** The methods that have jobs or settings and that the client may call. */
  queues(): Promise<readonly JobQueueStatus[]>;
}

/** The unary and server-streaming methods of a service. */
export type JobClient<M extends Methods> = {
  readonly [Name in keyof M as M[Name]['kind'] extends 'unary' | 'serverStream' ? Name : never]: JobMethod<
    Parameters<ClientMethod<M[Name], never>>[0],
    OutputOf<M[Name]>
  >;
};

/** The jobs of one method. */
export interface JobMethod<In = unknown, Out = unknown> {
  /**
   * Submits a job, and resolves when it is stored. No worker has to be running. On a slow link, that may take up to 10 minutes.
   *
   * @throws RpcError `JOBS_FULL`, `MESSAGE_TOO_LARGE`, `INPUT_INVALID`, `FORBIDDEN`, `JOB_ID_CONFLICT`, `JOB_CONDITION_FAILED`,
   *   with nothing stored; `NO_LEADER` after 20 s without one, where `maybeExecuted` says whether the job may be stored
   */
  (input: In, options?: SubmitOptions): Promise<Job<Out>>;
  /** Submits up to 1,000 jobs, in order. If one is rejected, none is stored. `options` are their defaults. */
  all(items: Iterable<JobItem<In>>, options?: Omit<SubmitOptions, 'id'>): Promise<Job<Out>[]>;
  /** Returns the handle of a job. It makes no request. */
  get(id: string): Job<Out>;
  /** Returns the jobs that the client may read, oldest first. */
  list(options?: JobListOptions): Promise<readonly JobStatus[]>;
  /**
   * Cancels the selected jobs that have not ended, and returns their number. It skips those of other submitters.
   *
   * @throws RpcError `INPUT_INVALID` unless the selection has a `fairnessKey` or a `state`
   */
  cancelAll(selection: JobSelection): Promise<number>;
  /** Like {@link cancelAll}, but retries the jobs. `state` is `failed` by default. */
  retryAll(selection: JobSelection): Promise<number>;
  /**
   * Changes settings for the whole cluster, and returns all of them.
   *
   * @throws RpcError `FORBIDDEN` for a change without the permission `configure:SERVICE.METHOD` or `administer`
   */
  configure(settings: JobSettingsChange): Promise<JobSettings>;
}

export interface JobItem<In> extends JobOptions {
  readonly input: In;
}

function jobMethod(ref: MethodRef, directors: JobServiceClient): JobMethod {
  const { name: method } = ref;
  const names = new JobNames(ref, directors);
  const get = (id: string): Job => {
    if (OPTION.key.parse(id) === undefined)
      throw operationError('INPUT_INVALID', `the id of a job is a string, not ${typeof id}`);
    return new JobHandle({ method, id: String(id) }, names.isRenamed ? names.searching : directors);
  };
  const submit = (items: Iterable<JobItem<unknown>>, options: SubmitOptions | undefined): Promise<Job[]> =>
    submitJobs({ ref, names, directors }, items, options);
  const one = async (input: unknown, options?: SubmitOptions): Promise<Job> =>
    (await submit([{ input }], options))[0] as Job;
  return Object.assign(one, {
    get,
    all: async (items: Iterable<JobItem<unknown>>, options?: SubmitOptions) =>
      await submit(checked(items, options), options),
    list: async (options?: JobListOptions) => {
      const { after, limit, ...selection } = readOptions('list', options);
      return await readPages(limit, (last, size) =>
        directors.list({ method, ...selection, after: last?.sequence ?? after, limit: size }),
      );
    },
    cancelAll: async (selection: JobSelection) =>
      await changeJobs(directors, method, 'cancel', readSelection(selection)),
    retryAll: async (selection: JobSelection) =>
      await changeJobs(directors, method, 'retry', { state: 'failed', ...readSelection(selection) }),
    configure: async (settings: JobSettingsChange) =>
      await directors.configure({ method, settings: readOptions('settings', settings) as Partial<JobSettings> }),
  });
}

/** Where the jobs of a method are submitted. */
interface Destination {
  readonly ref: MethodRef;
  readonly names: JobNames;
  readonly directors: JobServiceClient;
}

async function submitJobs(
  { ref, names, directors }: Destination,
  items: Iterable<JobItem<unknown>>,
  options: SubmitOptions | undefined,
): Promise<Job[]> {
  const { name: method, definition } = ref;
  if (definition.kind !== 'unary' && definition.kind !== 'serverStream') {
    throw RpcError.of('KIND_MISMATCH', `${method} takes a stream of messages, which a job cannot store`);
  }
  const {
    headers: explicit,
    signal,
    parent,
    matchBy,
    inheritedKey = parent?.fairnessKey,
    transaction: given,
    ...defaults
  } = readOptions('submit', options);
  const headers = withPropagatedHeaders(parent, explicit);
  const transaction = given && encodeRequest({ command: txnCommandOf(given), origin: 'user', session: undefined });
  const running = parent && runningAttemptOf(parent);
  // A random id cannot be a duplicate.
  let hasIds = false;
  // A generator may change an input after it has yielded it, so each one is encoded before the next is read.
  const all = Array.from(items, ({ input, ...own }) => {
    const job = { ...defaults, ...readOptions('job', own) };
    if (job.id !== undefined) hasIds = true;
    else if (matchBy === 'id') throw operationError('INPUT_INVALID', "matchBy: 'id' needs an id");
    else if (running !== undefined && definition.idempotent !== true) throw unnamedChild(method);
    return submissionOf(ref, input, job, inheritedKey);
  });
  const request = {
    method,
    jobs: all,
    transaction,
    requestId: hasIds ? randomInt(2 ** 32) : undefined,
    parent: running && { method: running.method, id: running.id, token: running.token },
    matchBy,
    isShared: definition.shared,
  };
  const send = async (part: SubmitRequest): Promise<Job[]> => {
    // Only the id of a job tells the leader that it has applied a transaction already.
    const idempotent = part.jobs.length === 0 && transaction !== undefined ? false : undefined;
    const { areNew, stamps } = await submitInParts(directors, part, { headers, signal, idempotent });
    return part.jobs.map(
      ({ id }, at) => new JobHandle({ method: part.method, id, stamp: stamps[at] }, directors, hasIds && !areNew[at]),
    );
  };
  return await (names.isRenamed ? names.submit(request, send, signal) : send(request));
}

function unnamedChild(method: string): RpcError {
  const problem = `a child of ${method} needs an id, because a retried parent would run it again and it is not declared idempotent`;
  return operationError(
    'INPUT_INVALID',
    `${problem}: derive the id from jobOf(context).id and the child's part of the work`,
  );
}

/** Checks the arguments of `all`. */
function* checked(items: Iterable<JobItem<unknown>>, options: SubmitOptions | undefined): Generator<JobItem<unknown>> {
  const usage = `all() takes up to ${LIMITS.jobsPerRequestMax} items such as { input, id }, and no common id`;
  const isIterable = typeof items?.[Symbol.iterator] === 'function';
  if (!isIterable || options?.id !== undefined) throw operationError('INPUT_INVALID', usage);
  let count = 0;
  for (const item of items) {
    count += 1;
    const isItem = isRecord(item) && 'input' in item;
    if (!isItem || count > LIMITS.jobsPerRequestMax) throw operationError('INPUT_INVALID', usage);
    yield item;
  }
}

/** A key that is accidentally `undefined` must not select the jobs of all tenants. */
function readSelection(given: JobSelection): JobSelection {
  const selection = readOptions('selection', given);
  if (selection.fairnessKey !== undefined) return selection;
  if (isRecord(given) && 'fairnessKey' in given) {
    throw operationError('INPUT_INVALID', 'fairnessKey has no value: leave it out to select the jobs of all keys');
  }
  if (selection.state !== undefined) return selection;
  throw operationError('INPUT_INVALID', 'select the jobs by fairnessKey, by state, or by both');
}

const BY_CLIENT = new WeakMap<JobCaller, Jobs>();

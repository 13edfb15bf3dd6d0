import { type NodeId, RpcError } from '../../base/index.js';
import {
  type ClientInterceptor,
  type ClientMethod,
  type ClientRequest,
  type ClusterCallOptions,
  captureMessage,
  capturingChain,
  type InterceptingCaller,
  type MethodRef,
  type Methods,
  methodNames,
  methodRef,
  type Service,
  watchSignals,
} from '../../rpc/index.js';
import { isSameService, noWorker } from '../balancing/no-worker.js';
import type { RemoteWorker } from '../workers/remote-worker.js';
import type { CallEnvironment } from './environment.js';
import { recordFailure, recordSuccess, withClosedChannel } from './outcomes.js';
import { type Gathering, type Outcome, type Scatter, scatterOf, TargetCalls } from './scatter.js';

/** The entry of one worker in the result of `client.all` or `callAllWorkers`: a value or an error. */
export type WorkerResult<T = unknown> = { readonly worker: NodeId } & Outcome<T>;

/** The unary methods of a service, each of which calls every matching worker. */
export type ServiceScatter<M extends Methods> = {
  readonly [Name in keyof M as M[Name]['kind'] extends 'unary' ? Name : never]: ClientMethod<
    M[Name],
    Omit<ClusterCallOptions, 'worker'>
  > extends (...args: infer Args) => Promise<infer Out>
    ? (...args: Args) => Scatter<WorkerResult<Out>>
    : never;
};

/** Creates the result of `client.all`. */
export function serviceScatter<M extends Methods>(
  service: Service<M>,
  gather: (method: MethodRef, input: unknown, options?: ClusterCallOptions) => Promise<Gathering<WorkerResult>>,
): ServiceScatter<M> {
  const methods = methodNames(service, 'all').map((name) => {
    const ref = methodRef(service, name);
    return [name, (input: unknown, options?: ClusterCallOptions) => scatterOf(() => gather(ref, input, options))];
  });
  return Object.fromEntries(methods);
}

/**
 * Calls every matching worker of the method's service once, in the order of their ids. A lapsed worker that leaves a ping
 * unanswered has left the cluster, so it is no target and has no entry.
 *
 * The result fails with `NO_WORKER` if it is empty although there is no filter.
 */
export function broadcast(
  env: CallEnvironment,
  caller: InterceptingCaller,
  request: ClientRequest<ClusterCallOptions>,
  interceptors: readonly ClientInterceptor<ClusterCallOptions>[],
): Gathering<WorkerResult> {
  const shared = interceptors.length > 0 ? request : encodedOnce(request);
  const route = env.router.route(request.method.name, request.options.filter);
  const matching = env.router.known.filter(
    ({ record }) => route.filter(record) && record.methods.some(({ name }) => isSameService(name, route.method)),
  );
  const byId = new Map(matching.map((worker) => [worker.record.id, worker]));
  const targets = [...byId.keys()].sort().map((worker) => ({ worker }));
  const calls = new TargetCalls(env, targets, request.options, async (target, options) => {
    const worker = byId.get(target.worker) as RemoteWorker;
    if (isMissing(worker) && (await isGone(env, worker, options))) return GONE;
    const invoke = capturingChain<ClusterCallOptions>(caller, interceptors, (passed) => callOne(env, worker, passed));
    return await invoke({ ...shared, options });
  });
  const isOfTarget = (result: WorkerResult): boolean => !result.ok || result.value !== GONE;
  async function entries(): Promise<WorkerResult[]> {
    const results = (await calls.entries()).filter(isOfTarget);
    if (results.length === 0 && route.filterText === undefined) throw noWorker(route, env.router.known);
    return results;
  }
  async function* arrivals(): AsyncGenerator<WorkerResult> {
    for await (const result of calls) if (isOfTarget(result)) yield result;
    await entries();
  }
  return { entries, [Symbol.asyncIterator]: arrivals };
}

/**
 * Pings a lapsed worker. A ping that fails because a certificate is denied counts as answered elsewhere, so the evidence decides.
 * One that has waited for the client's turn to connect says nothing, and is repeated. Neither does one during which the call was
 * cancelled or the client closed: the worker then gets that error as its entry.
 *
 * @throws RpcError `DEADLINE` if that turn does not come
 */
async function isGone(env: CallEnvironment, worker: RemoteWorker, options: ClusterCallOptions): Promise<boolean> {
  const endMs = env.clock.nowMs() + (options.timeoutMs || env.classTimeoutsMs.data || Number.POSITIVE_INFINITY);
  while (env.clock.nowMs() < endMs) {
    const outcome = new Promise((resolve) => env.workers.probe(worker, resolve));
    const hasWaited = worker.connection === 'idle';
    await outcome;
    if (!isMissing(worker) || env.closed || watchSignals(options)?.aborted === true) return false;
    if (!hasWaited) return true;
  }
  const message = `the call timed out while this client was busy with other workers than ${worker.record.id}`;
  throw RpcError.of('DEADLINE', message, { maybeExecuted: false });
}

function isMissing({ standing }: RemoteWorker): boolean {
  return standing.presence !== 'running';
}

function encodedOnce(request: ClientRequest<ClusterCallOptions>): ClientRequest<ClusterCallOptions> {
  try {
    return { ...request, input: captureMessage(request.input, request.method) };
  } catch {
    // Each call then fails with this error, which is reported in that worker's result.
    return request;
  }
}

function callOne(
  env: CallEnvironment,
  worker: RemoteWorker,
  { method, input, options }: ClientRequest<ClusterCallOptions>,
): Promise<unknown> {
  return new Promise((resolve, reject) => {
    worker.countStart();
    worker.channel.begin(method, input, options, {
      resolve: (value) => {
        recordSuccess(env, method, worker);
        resolve(value);
      },
      reject: (error) => {
        recordFailure(env, method, worker, error);
        reject(env.closed ? error : withClosedChannel(error, worker));
      },
    });
  });
}

/** Stands for the value of a worker that has turned out to be no target. */
const GONE = Symbol('gone');

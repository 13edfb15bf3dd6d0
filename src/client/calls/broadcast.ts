import { adoptError, type NodeId, RpcError } from '../../base/index.js';
import {
  type ClientInterceptor,
  type ClientRequest,
  type ClusterCallOptions,
  captureMessage,
  capturingChain,
  type InterceptingCaller,
} from '../../rpc/index.js';
import { isSameService, noWorker } from '../balancing/no-worker.js';
import type { RemoteWorker } from '../workers/remote-worker.js';
import type { CallEnvironment } from './environment.js';
import { recordFailure, recordSuccess } from './outcomes.js';

/** The result of `callAllWorkers` at one worker: a value or an error. */
export type WorkerResult<T = unknown> =
  | { readonly worker: NodeId; readonly ok: true; readonly value: T }
  | { readonly worker: NodeId; readonly ok: false; readonly error: RpcError };

/**
 * Calls every matching worker of the method's service once, unless it has lapsed and does not respond. Resolves when all
 * calls have ended. The results are sorted by worker id.
 *
 * @throws RpcError `NO_WORKER` if there is no result although there is no filter
 */
export async function broadcast(
  env: CallEnvironment,
  caller: InterceptingCaller,
  request: ClientRequest<ClusterCallOptions>,
  interceptors: readonly ClientInterceptor<ClusterCallOptions>[],
): Promise<WorkerResult[]> {
  const shared = interceptors.length > 0 ? request : encodedOnce(request);
  const route = env.router.route(request.method.name, request.options.filter);
  const workers = env.router.known
    .filter(
      ({ record }) => route.filter(record.tags) && record.methods.some(({ name }) => isSameService(name, route.method)),
    )
    .sort((a, b) => (a.record.id < b.record.id ? -1 : 1));
  const results = await Promise.all(
    workers.map(async (worker): Promise<WorkerResult | undefined> => {
      const id = worker.record.id;
      const invoke = capturingChain<ClusterCallOptions>(caller, interceptors, (passed) => callOne(env, worker, passed));
      try {
        if (isMissing(worker) && !(await answersPing(env, worker, request.options))) return undefined;
        return { worker: id, ok: true, value: await invoke(shared) };
      } catch (error) {
        return { worker: id, ok: false, error: adoptError(error) };
      }
    }),
  );
  const found = results.filter((result) => result !== undefined);
  if (found.length === 0 && route.filterText === undefined) throw noWorker(route, env.router.known);
  return found;
}

/**
 * A ping that fails because a certificate is denied counts as answered elsewhere, so the evidence decides. One that has
 * waited for the client's turn to connect says nothing, and is repeated.
 *
 * @throws RpcError `DEADLINE` if that turn does not come
 */
async function answersPing(env: CallEnvironment, worker: RemoteWorker, options: ClusterCallOptions): Promise<boolean> {
  const endMs = env.clock.nowMs() + (options.timeoutMs || env.classTimeoutsMs.data || Number.POSITIVE_INFINITY);
  while (env.clock.nowMs() < endMs) {
    const outcome = new Promise((resolve) => env.workers.probe(worker, resolve));
    const hasWaited = worker.connection === 'idle';
    await outcome;
    if (!isMissing(worker) || !hasWaited || options.signal?.aborted === true) return !isMissing(worker);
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
        reject(error);
      },
    });
  });
}

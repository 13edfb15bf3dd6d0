import { type NodeId, RpcError } from '../../base/index.js';
import {
  type ClientInterceptor,
  type ClientRequest,
  type ClusterCallOptions,
  captureMessage,
  capturingChain,
} from '../../rpc/index.js';
import type { RemoteWorker } from '../workers/remote-worker.js';
import { recordFailure, recordSuccess } from './call.js';
import type { CallEnvironment } from './environment.js';

/** The result of `callAllWorkers` at one worker: a value or an error. */
export type WorkerResult<T = unknown> =
  | { readonly worker: NodeId; readonly ok: true; readonly value: T }
  | { readonly worker: NodeId; readonly ok: false; readonly error: RpcError };

/** Calls every worker in `workers` once. Resolves when all calls have ended, and never rejects. */
export function broadcast(
  env: CallEnvironment,
  workers: readonly RemoteWorker[],
  request: ClientRequest<ClusterCallOptions>,
  interceptors: readonly ClientInterceptor<ClusterCallOptions>[],
): Promise<WorkerResult[]> {
  const shared = interceptors.length > 0 ? request : encodedOnce(request);
  return Promise.all(
    workers.map(async (worker): Promise<WorkerResult> => {
      const id = worker.record.id;
      const invoke = capturingChain<ClusterCallOptions>(interceptors, (passed) => callOne(env, worker, passed));
      try {
        return { worker: id, ok: true, value: await invoke(shared) };
      } catch (error) {
        return { worker: id, ok: false, error: RpcError.from(error) };
      }
    }),
  );
}

function encodedOnce(request: ClientRequest<ClusterCallOptions>): ClientRequest<ClusterCallOptions> {
  try {
    return { ...request, input: captureMessage(request.input) };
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
        recordSuccess(env, worker);
        resolve(value);
      },
      reject: (error) => {
        recordFailure(env, worker, error);
        reject(error);
      },
    });
  });
}

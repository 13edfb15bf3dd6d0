import { type NodeId, RpcError } from '../../base/index.js';
import {
  type ClientInterceptor,
  type ClientRequest,
  type ClusterCallOptions,
  captureMessage,
  capturingChain,
} from '../../rpc/index.js';
import type { WorkerLink } from '../workers/link.js';
import { recordFailure, recordSuccess } from './cluster-call.js';
import type { CallEnvironment } from './environment.js';

/** The result of `callAllWorkers` at one worker: a value or an error. */
export type WorkerResult<T = unknown> =
  | { readonly worker: NodeId; readonly ok: true; readonly value: T }
  | { readonly worker: NodeId; readonly ok: false; readonly error: RpcError };

/** Calls every worker in `links` once. Resolves when all calls have ended, and never rejects. */
export function broadcast(
  env: CallEnvironment,
  links: readonly WorkerLink[],
  request: ClientRequest<ClusterCallOptions>,
  interceptors: readonly ClientInterceptor<ClusterCallOptions>[],
): Promise<WorkerResult[]> {
  const shared = interceptors.length > 0 ? request : encodedOnce(request);
  return Promise.all(
    links.map(async (link): Promise<WorkerResult> => {
      const worker = link.record.id;
      const invoke = capturingChain<ClusterCallOptions>(interceptors, (passed) => callOne(env, link, passed));
      try {
        return { worker, ok: true, value: await invoke(shared) };
      } catch (error) {
        return { worker, ok: false, error: RpcError.from(error) };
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
  link: WorkerLink,
  { method, input, options }: ClientRequest<ClusterCallOptions>,
): Promise<unknown> {
  return new Promise((resolve, reject) => {
    link.countStart();
    link.channel.begin(method, input, options, {
      resolve: (value) => {
        recordSuccess(env, link);
        resolve(value);
      },
      reject: (error) => {
        recordFailure(env, link, error);
        reject(error);
      },
    });
  });
}

/** The call option `worker`. It becomes a condition of the filter, so routes, queues and retries treat it like any other. */
import type { RpcError } from '../../base/index.js';
import { type ClusterCallOptions, type MethodRef, workerOptionError } from '../../rpc/index.js';
import { withWorkerId } from '../balancing/filter.js';

/** @throws RpcError `INPUT_INVALID` for a sharded method */
export function withNamedWorker<Options extends ClusterCallOptions | undefined>(
  method: MethodRef,
  options: Options,
): Options {
  if (options?.worker === undefined) return options;
  if (method.shard !== undefined) throw shardedError(method);
  return { ...options, filter: withWorkerId(options.filter, options.worker) };
}

/** The error of a call that names a worker, although only the owner of its shard can serve it. */
export function shardedError({ name }: MethodRef): RpcError {
  return workerOptionError(`${name}, which only the owner of its actor or partition serves`);
}

import type { Problem } from '../admin/index.js';
import type { Metadata } from '../metadata/index.js';
import { listServices, Owners } from '../shards/index.js';
import { COUNT_MAX } from './definition.js';
import { ERROR_CHARS_MAX } from './open-failures.js';
import { type PartitionFields, statesOf } from './states.js';
import { countKey, PARTITIONS_PREFIX, readCount } from './stored-count.js';

/** Where the partitions of a service are, by their numbers. */
export interface PartitionsStatus {
  readonly name: string;
  readonly count: number;
  readonly owners: readonly { readonly worker: string; readonly partitions: readonly number[] }[];
  /** Their owners have not finished `open`. */
  readonly opening: readonly number[];
  readonly unowned: readonly number[];
  /** The failures of `open` after which a worker is still backing off. Another worker may have opened the partition. */
  readonly failures: readonly { readonly partition: number; readonly worker: string; readonly error: string }[];
  /** What needs an operator. An ordinary move does not. */
  readonly problems: readonly Problem[];
}

/**
 * Lists the services whose count the cluster has stored. It needs the permission `read:flotilla/partitions/*`.
 *
 * @throws RpcError as `Metadata.range`; FlotillaError `FORMAT_UNSUPPORTED`
 */
export async function listPartitionedServices(metadata: Metadata, signal?: AbortSignal): Promise<PartitionsStatus[]> {
  const services: PartitionsStatus[] = [];
  for await (const name of listServices(metadata, PARTITIONS_PREFIX, signal)) {
    // Workers can write any count, and a director reads it for its dashboard.
    const count = Math.min((await readCount(metadata, name, signal)) ?? 0, COUNT_MAX);
    const owners = new Owners<PartitionFields>(`${PARTITIONS_PREFIX}${name}/`, count);
    if (count > 0) services.push(statusOf(name, await owners.read(metadata, signal)));
  }
  return services;
}

function statusOf(name: string, keys: Owners<PartitionFields>): PartitionsStatus {
  const states = statesOf(keys);
  const owners = keys.holders().map(({ worker, shards }) => ({ worker, partitions: shards }));
  const opening = states.filter(({ phase }) => phase === 'opening').map(({ number }) => number);
  const unowned = states.filter(({ phase }) => phase === 'unowned').map(({ number }) => number);
  const failures = states.flatMap(({ number: partition, failures }) =>
    failures.map(({ worker, error }) => ({ partition, worker, error: String(error).slice(0, ERROR_CHARS_MAX) })),
  );
  const byWorker = Map.groupBy(failures, ({ worker }) => worker);
  const problems = [...byWorker].map(([worker, [first, ...more]]): Problem => {
    const todo = "fix the cause, which the worker's log has in full; `open` is retried automatically";
    const which = `partition ${first?.partition}${more.length === 0 ? '' : ` and ${more.length} more`}`;
    return { state: 'degraded', what: `worker ${worker} cannot open ${which} of ${name} (${first?.error})`, todo };
  });
  // A member claims a free partition immediately, unless it is backing off.
  if (unowned.length > 0 && keys.members.size === 0) {
    const what = `no worker takes ${unowned.length} of the ${states.length} partitions of ${name}`;
    const todo = `start a worker with it, or see its workers' logs; if it is retired, run \`flotilla kv del ${countKey(name)}\``;
    problems.push({ state: 'degraded', what, todo });
  }
  return { name, count: states.length, owners, opening, unowned, failures, problems };
}

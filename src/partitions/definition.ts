import { crc32 } from 'node:zlib';
import { FlotillaError, operationError } from '../base/index.js';
import type { ClusterClient, ContextClient, Outcome, Scatter } from '../client/index.js';
import {
  type ClusterCallOptions,
  clientMethod,
  defineService,
  type MethodDefinition,
  type MethodRef,
  type Methods,
  methodRef,
  type Service,
  type ServiceClient,
} from '../rpc/index.js';

/**
 * Defines a service whose data is divided into `count` partitions. Each has one worker as its owner, which gets all its calls.
 *
 * ```ts
 * const Index = definePartitioned('index', { add: unary<Doc, void>(), query: unary<string, Hit[]>() }, { count: 12 });
 * await Index.at(client, { key: doc.id }).add(doc);
 * const parts = await Index.all(client).query('raft', { timeoutMs: 200 });
 * ```
 *
 * @throws FlotillaError `SERVICE_INVALID` as `defineService`, and for a batched method or an invalid `count`
 */
export function definePartitioned<const M extends Methods>(
  name: string,
  methods: M,
  options: PartitionedServiceOptions,
): PartitionedService<M> {
  const count = options?.count;
  if (!Number.isInteger(count) || count < 1 || count > COUNT_MAX) {
    throw invalid(`${name} needs the option count, an integer from 1 to ${COUNT_MAX}, not ${String(count)}`);
  }
  const partitioning = { count };
  const definitions = Object.entries(defineService(name, methods).methods).map(([method, definition]) => {
    if (definition.batch !== undefined) throw invalid(`${name}.${method} is batched, but a batch would mix partitions`);
    return [method, { ...definition, partitioning }] as const;
  });
  const unaryNames = definitions.filter(([, { kind }]) => kind === 'unary').map(([method]) => method);
  const targets = Array.from({ length: count }, (_, partition) => ({ partition }));
  const known = new Map<number, ReadonlyMap<string, MethodRef>>();
  const newRefs = (number: number): ReadonlyMap<string, MethodRef> => {
    const address = { shard: number, partition: { number, count } };
    return new Map(definitions.map(([method]) => [method, { ...methodRef<string>(service, method), ...address }]));
  };
  const refsOf = (number: number): ReadonlyMap<string, MethodRef> => known.getOrInsertComputed(number, newRefs);

  const service: PartitionedService<M> = {
    name,
    methods: Object.fromEntries(definitions) as unknown as M,
    count,
    partitionOf(key) {
      if (typeof key === 'string') return crc32(key) % count;
      throw operationError('INPUT_INVALID', `a key of ${name} must be a string, not ${typeof key}`);
    },
    at(client, target) {
      const partition: Record<string, unknown> = {};
      for (const [method, ref] of refsOf(numberOf(service, target))) partition[method] = clientMethod(ref, client);
      return partition as ServiceClient<M, ClusterCallOptions>;
    },
    all(client) {
      const scatter = (method: string) => (input: unknown, given?: ClusterCallOptions) =>
        client.scatter(targets, given, ({ partition }, each) =>
          client.unary(refsOf(partition).get(method) as MethodRef, input, each),
        );
      return Object.fromEntries(unaryNames.map((method) => [method, scatter(method)])) as AllPartitions<M>;
    },
  };
  return service;
}

export interface PartitionedServiceOptions {
  /** The number of partitions, 1 to 4,096. The cluster stores it when the first worker starts, and rejects any other. */
  readonly count: number;
}

export interface PartitionedService<M extends Methods = Methods> extends Service<M> {
  readonly count: number;
  /** The partition of a key: the CRC-32 of its UTF-8 form, modulo `count`. No release changes that. */
  partitionOf(key: string): number;
  /**
   * Returns the typed client of one partition. It makes no request.
   *
   * @throws RpcError `INPUT_INVALID` if the target names no partition
   */
  at(client: PartitionCaller, target: PartitionTarget): ServiceClient<M, ClusterCallOptions>;
  /** Returns a client whose unary methods call every partition, and give a value or an error for each. */
  all(client: PartitionCaller): AllPartitions<M>;
}

export type PartitionCaller = ClusterClient | ContextClient;

/** A key that belongs to a partition, or the number of one, from 0. */
export type PartitionTarget =
  { readonly key: string; readonly partition?: undefined } | { readonly partition: number; readonly key?: undefined };

/** What one partition has answered. */
export type PartitionResult<T> = { readonly partition: number } & Outcome<T>;

export type AllPartitions<M extends Methods> = {
  readonly [Name in keyof M as M[Name] extends MethodDefinition<'unary'> ? Name : never]: ServiceClient<
    M,
    ClusterCallOptions
  >[Name] extends (...parameters: infer Parameters) => Promise<infer Output>
    ? (...parameters: Parameters) => Scatter<PartitionResult<Output>>
    : never;
};

function numberOf({ name, count, partitionOf }: PartitionedService, target: PartitionTarget): number {
  const { key, partition } = target ?? {};
  if (partition === undefined && key !== undefined) return partitionOf(key);
  if (key === undefined && Number.isInteger(partition) && partition >= 0 && partition < count) return partition;
  const allowed = `{ key } with a string, or { partition } with a number from 0 to ${count - 1}`;
  throw operationError('INPUT_INVALID', `the target of a call to ${name} must be either ${allowed}`);
}

function invalid(message: string): FlotillaError {
  return new FlotillaError('SERVICE_INVALID', message);
}

/** Every worker holds all claims, and looks at each of them whenever one changes. */
export const COUNT_MAX = 4_096;

import type { Duration } from '../base/index.js';
import type { ClusterClient } from '../client/index.js';
import type { CallContext, Handler, Methods } from '../rpc/index.js';
import type { ShardSettings } from '../shards/index.js';

/** One period for which a worker owns a partition, as `open` and `close` see it. */
export interface OwnedPartition {
  /** From 0 to `count - 1`. */
  readonly number: number;
  /**
   * Aborted when the ownership ends: after `close` in an orderly move, and before it if the worker has lost its lease or gives
   * up on `open`. Once it is aborted, another worker may own the partition.
   */
  readonly signal: AbortSignal;
  /** Higher for every later owner. External storage can use it to reject the writes of an earlier one. */
  readonly fencingToken: number;
  /** The worker's client. */
  readonly client: ClusterClient;
}

/** The handlers of an ordinary service, with what `open` has returned as their first parameter. */
export type PartitionHandlers<M extends Methods, State> = {
  // Within a conditional type, TypeScript would fix `State` before it has looked at an `open` with a parameter.
  readonly [Name in keyof M]: (
    state: State,
    input: Parameters<Handler<M[Name]>>[0],
    context: CallContext,
  ) => ReturnType<Handler<M[Name]>>;
};

export interface PartitionOptions<M extends Methods, State> {
  /** Prepares a partition that this worker has taken. Its calls wait meanwhile. If it fails, another worker tries. */
  readonly open: (partition: OwnedPartition) => State | PromiseLike<State>;
  /**
   * Called once for each result of `open`, after the partition's last call. Unless `partition.signal` is aborted, the next
   * owner's `open` waits for it.
   */
  readonly close?: ((state: NoInfer<State>, partition: OwnedPartition) => unknown) | undefined;
  readonly handlers: PartitionHandlers<M, NoInfer<State>>;
  /** How long `open` or `close` may take before the worker gives the partition up. Default 60 s; 5 minutes with the `development` preset. */
  readonly hookTimeoutMs?: Duration | undefined;
  /**
   * How long a move waits for running calls, while it holds back new ones. The move is then postponed until those calls have
   * ended. Raise it above the duration of your calls if they always overlap. Default 5 s.
   */
  readonly moveWaitMs?: Duration | undefined;
  /**
   * How long the partitions of a dead worker are unavailable, 500 ms to 10 minutes. With a lower value, shorter pauses of a
   * worker or of the directors close its partitions. Default 5 s; 5 minutes with the `development` preset.
   */
  readonly leaseMs?: Duration | undefined;
}

/** The validated options of a partitioned service, with defaults filled in. */
export interface PartitionSettings extends ShardSettings, Pick<PartitionOptions<Methods, unknown>, 'open' | 'close'> {
  readonly count: number;
  readonly hookTimeoutMs: number;
  readonly moveWaitMs: number;
}

/** A handler without its types. */
export type PartitionHandler = (state: unknown, input: unknown, context: CallContext) => unknown;

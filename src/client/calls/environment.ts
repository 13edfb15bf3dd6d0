import type { Clock, NodeId, Quota, Random, RpcError } from '../../base/index.js';
import type { BackoffOptions, MethodCalls, RetryBudget } from '../../rpc/index.js';
import type { TrafficClass } from '../../transport/index.js';
import type { Router } from '../balancing/router.js';
import type { ClientReporter } from '../client-reporter.js';
import type { RemoteWorker } from '../workers/remote-worker.js';
import type { WorkerSet } from '../workers/worker-set.js';
import type { CallQueue } from './queue/call-queue.js';
import type { WaitingCalls } from './waiting-calls.js';

/** Dependencies and settings shared by all calls of one client. */
export interface CallEnvironment {
  readonly router: Router<RemoteWorker>;
  readonly workers: WorkerSet;
  /** Follows the registry. @internal */
  readonly watcher?: { readonly lastError: RpcError | undefined };
  /** The option `rpc.silenceMs`. */
  readonly silenceMs: number;
  readonly waiting: WaitingCalls;
  readonly queue: CallQueue;
  /** The bytes of buffered uploads, by fairness key. @internal */
  readonly uploadMemory: Quota;
  /** The idempotent calls that wait for a connection, and their limit. */
  readonly interrupted: { count: number; readonly countMax: number };
  readonly budget: RetryBudget;
  readonly clock: Clock;
  readonly random: Random;
  /** Default call timeout by `priority`. A call without a priority uses that of `data`. */
  readonly classTimeoutsMs: Readonly<Record<TrafficClass, number>>;
  /** Maximum number of attempts per call, including the first. */
  readonly attemptsMax: number;
  readonly backoff: BackoffOptions;
  /** The option `retry.waitForReconnect`. */
  readonly waitForReconnect: boolean;
  /** The option `rpc.loadShedding`. */
  readonly loadShedding: boolean;
  readonly counters: CallCounters;
  /** The statistics of unary calls, by method name. */
  readonly methodCalls: Map<string, MethodCalls>;
  /** The same for streaming calls. @internal */
  readonly streamCalls: Map<string, MethodCalls>;
  /** By the name of a method, and by that of its service followed by a dot. The methods of a service share one value. */
  readonly shards: Map<string, KnownShards>;
  /** Reports failures that only this client can observe to the director. */
  readonly reporter: ClientReporter;
  closed: boolean;
}

/** What a client has learned about the shards of one service, by their numbers. */
export interface KnownShards {
  readonly owners: (NodeId | undefined)[];
  /** When a call to each partition last had to pause after a redirect. */
  readonly heldBackAtMs: number[];
}

export interface CallCounters {
  /** The number of attempts that followed a failed one. */
  retries: number;
  /** The number of extra attempts of idempotent calls whose workers had stopped responding. */
  rescues: number;
  /** The number of calls that were sent to a second worker because they had no answer after `hedgeAfterMs`. */
  hedges: number;
  /** The number of calls that were not retried because the retry budget was exhausted. */
  retriesDenied: number;
  /** The number of calls that have failed early, because overloaded workers could not finish them in time. */
  callsShed: number;
}

import type { Clock, NodeId, Random } from '../../base/index.js';
import type { BackoffOptions, MethodCalls, RetryBudget } from '../../rpc/index.js';
import type { TrafficClass } from '../../transport/index.js';
import type { Router } from '../balancing/router.js';
import type { ClientReporter } from '../client-reporter.js';
import type { WorkerLink } from '../workers/link.js';
import type { LinkSet } from '../workers/link-set.js';
import type { CallQueue } from './queue/call-queue.js';
import type { WaitingCalls } from './waiting-calls.js';

/** The parts and settings that all calls of one client use. */
export interface CallEnvironment {
  readonly router: Router<WorkerLink>;
  readonly links: LinkSet;
  readonly waiting: WaitingCalls;
  readonly queue: CallQueue;
  readonly budget: RetryBudget;
  readonly clock: Clock;
  readonly random: Random;
  /** The default timeout of a call by its `priority`; a call without one has that of `data`. */
  readonly classTimeoutsMs: Readonly<Record<TrafficClass, number>>;
  /** The most attempts of one call, including the first. */
  readonly attemptsMax: number;
  readonly backoff: BackoffOptions;
  readonly counters: CallCounters;
  /** The unary calls so far, by the name of their method. */
  readonly methods: Map<string, MethodCalls>;
  /** The workers that were last known to own the shards of an actor type, by the type's `shardOf`. */
  readonly owners: WeakMap<object, (NodeId | undefined)[]>;
  /** Tells the director what only this client sees. */
  readonly reporter: ClientReporter;
  /** New calls are refused. Those that have begun go on. */
  draining: boolean;
  closed: boolean;
}

export interface CallCounters {
  /** The number of attempts that followed a failed one. */
  retries: number;
  /** How often an idempotent call was sent to one more worker, because those that had it had stopped answering. */
  rescues: number;
  /** The number of calls that were sent to a second worker because they had no answer after `hedgeAfterMs`. */
  hedges: number;
  /** The number of calls that were not retried because the retry budget was used up. */
  retriesDenied: number;
}

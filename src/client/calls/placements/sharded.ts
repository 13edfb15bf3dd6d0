import { backoffMs, type NodeId, type RetryCost, RpcError } from '../../../base/index.js';
import {
  type ClusterCallOptions,
  isMailboxFull,
  isRedirect,
  redirectTarget,
  redirectTimeout,
  redirectWaitMs,
} from '../../../rpc/index.js';
import { noWorker } from '../../balancing/no-worker.js';
import type { WorkerRoute } from '../../balancing/route.js';
import { USABILITY } from '../../balancing/strategy.js';
import type { RemoteWorker } from '../../workers/remote-worker.js';
import type { CallEnvironment } from '../environment.js';
import { CallPlacement, type PlacedCall, type Placement } from '../placement.js';

/** Sends each call to the worker that was last known to own its shard. See `src/rpc/sharding.ts`. */
export function sharded(env: CallEnvironment, shardOf: (input: unknown) => number): Placement {
  const owners = env.shardOwners.get(shardOf) ?? [];
  env.shardOwners.set(shardOf, owners);
  return {
    prepare(options: ShardedOptions | undefined, input): ShardedOptions {
      const shard = shardOf(input);
      return options === undefined ? { shard } : Object.assign(options, { shard });
    },
    pickFirst(_method, options: ShardedOptions | undefined) {
      const owner = env.workers.get(owners[options?.shard ?? 0]);
      return owner !== undefined && isReachable(owner) ? owner : undefined;
    },
    place: (call) => new ShardedPlacement(call, owners),
  };
}

/**
 * Takes over a call that was redirected although its definition has no `shardOf`, as for a call by name. Returns false
 * for any other error.
 */
export function followsRedirect(call: PlacedCall, error: RpcError): boolean {
  if (!isRedirect(error)) return false;
  // The attempts so far were part of the search for the owner, which only the deadline limits.
  call.attempts.resetCount();
  return call.handOver(new ShardedPlacement(call, [])).onRejected(error);
}

function endOfSearch({ env, deadlineMs }: PlacedCall): number {
  return Number.isFinite(deadlineMs) ? deadlineMs : env.clock.nowMs() + env.classTimeoutsMs.data;
}

interface ShardedOptions extends ClusterCallOptions {
  readonly shard?: number;
}

/**
 * Searches for the owner. An unresponsive owner gets no call, because the outcome would be unknown. The call goes to
 * other workers instead, until one of them takes over or the owner recovers.
 */
class ShardedPlacement extends CallPlacement {
  override readonly countsRetries = false;
  /** The owners by shard. */
  private readonly owners: (NodeId | undefined)[];
  private readonly shard: number;
  /** When the search for the owner ends. */
  private endMs: number;
  override readonly waitsAtWorker = true;
  private misses = 0;
  /** The owner that the last redirect named. */
  private target: NodeId | undefined;
  /** A draining worker that has rejected the call. Asking it again would risk a call in flight when it closes. */
  private avoided: RemoteWorker | undefined;

  constructor(call: PlacedCall, owners: (NodeId | undefined)[]) {
    super(call);
    const options: ShardedOptions | undefined = call.options;
    this.owners = owners;
    this.shard = options?.shard ?? 0;
    this.endMs = endOfSearch(call);
  }

  acquire(route: WorkerRoute<RemoteWorker>): void {
    const { call } = this;
    const worker = this.pick(route);
    if (worker !== undefined) {
      this.owners[this.shard] = worker.record.id;
      call.attempt(worker);
      return;
    }
    const error = noWorker(route, call.env.router.known);
    // If any worker has served these shards, a lack of workers is treated as a deployment, not a wrong name.
    const waits = this.owners.length > 0 || route.workers.length > 0 || call.options?.waitForReady === true;
    if (waits) call.retryIfAllowed(error, false);
    else call.giveUp(error);
  }

  onRejected(failure: RpcError, worker?: RemoteWorker): boolean {
    // During a deploy, a worker that has the method takes the shard over when it gets the call.
    const isOutdated = failure.reason === 'METHOD_UNKNOWN' && this.call.route().workers.length > 0;
    const error = isOutdated ? RpcError.of('ACTOR_MOVED', failure.message) : failure;
    // A closing shard accepts nested calls at intervals.
    const isNested = this.call.options?.context !== undefined;
    if (worker?.isDraining === true && !isNested && error.reason !== 'OVERLOADED') this.avoided = worker;
    if (!isRedirect(error)) return false;
    const waitMs = redirectWaitMs(error);
    if (waitMs !== undefined) this.endMs = Math.min(this.call.deadlineMs, endOfSearch(this.call) + waitMs);
    this.target = redirectTarget(error);
    this.owners[this.shard] = this.target;
    this.call.retryIfAllowed(error, false);
    return true;
  }

  /** Attempts that cannot have reached the handler are limited only by the deadline. */
  costOf(error: RpcError): RetryCost {
    const { maybeExecuted, reason, code } = error;
    // One busy actor must not use up the retry budget of all calls.
    if (isMailboxFull(error) && !maybeExecuted) return 'free';
    return maybeExecuted || code === 'RESOURCE_EXHAUSTED' || reason === 'APPLICATION' ? 'token' : 'uncounted';
  }

  override reacquire(error: RpcError): void {
    const { call } = this;
    const { clock, random } = call.env;
    this.misses += 1;
    // A quiet stream may have been open at its last owner for any time.
    if (error.maybeExecuted) this.endMs = endOfSearch(call);
    const hasReachableOwner = isRedirect(error) && this.misses <= 2 && this.usableOwner() !== undefined;
    const pauseMs = hasReachableOwner
      ? 0
      : Math.max(error.retryAfterMs ?? 0, backoffMs(BACKOFF, this.misses, random.float()));
    // Leaves the last attempt time for its reply, so that the call's error names what it waited for.
    if (clock.nowMs() + 2 * pauseMs >= this.endMs)
      call.giveUp(isRedirect(error) ? redirectTimeout(error, !Number.isFinite(call.deadlineMs)) : error);
    else if (hasReachableOwner) call.begin();
    else call.pause(pauseMs);
  }

  /** Only the owner can serve the call. */
  override allowsExtraAttempt(): boolean {
    return false;
  }

  private pick(route: WorkerRoute<RemoteWorker>): RemoteWorker | undefined {
    const { random, router } = this.call.env;
    const owner = this.usableOwner();
    if (owner !== undefined) return owner;
    const member = router.subsetOf(route) === undefined ? undefined : router.pick(route, undefined);
    if (member?.usability === USABILITY.alive) return member;
    // A demoted worker is unlikely to get the lease of a shard.
    const others = route.workers.filter((worker) => isReachable(worker) && !worker.isDemoted);
    if (others.length > 0) return others[random.int(others.length)];
    const mayOwn = (worker: RemoteWorker): boolean => worker.isDraining && !worker.isSilent;
    return router.pick(route, undefined) ?? (this.misses === 0 ? route.workers.find(mayOwn) : undefined);
  }

  /** A draining worker serves the shards that streams hold there, but gets a call only after a redirect to it. */
  private usableOwner(): RemoteWorker | undefined {
    const { env, method } = this.call;
    const target = env.workers.get(this.target);
    const isLingering = target?.isDraining === true && target !== this.avoided;
    const owner = isLingering ? target : env.workers.get(this.owners[this.shard]);
    if (owner === undefined || !owner.record.methods.some(({ name }) => name === method.name)) return undefined;
    // The call waits for the handshake. Nothing else would keep the connection open until its next attempt.
    const isUntried = owner.connection === 'idle' || owner.isDialing;
    if (env.workers.connectsOnDemand && isUntried && owner.usability === USABILITY.alive) return owner;
    if (owner.connection === 'idle') env.workers.connect(owner);
    return (isLingering ? isResponsive(owner) : isReachable(owner)) ? owner : undefined;
  }
}

/** An ejected worker counts as reachable, because no other worker can serve its shards. */
function isReachable(worker: RemoteWorker): boolean {
  return isResponsive(worker) && !worker.isDraining;
}

function isResponsive({ isSilent, connection }: RemoteWorker): boolean {
  return !isSilent && connection === 'ready';
}

const BACKOFF = { baseMs: 2, maxMs: 200 };

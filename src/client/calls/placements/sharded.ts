import { backoffMs, type Clock, type NodeId, type RetryCost, RpcError } from '../../../base/index.js';
import {
  type AnyMethod,
  type ClusterCallOptions,
  copyInput,
  isOwnerLost,
  isRedirect,
  redirectTarget,
  redirectTimeout,
} from '../../../rpc/index.js';
import { noWorker } from '../../balancing/no-worker.js';
import type { WorkerRoute } from '../../balancing/router.js';
import type { RemoteWorker } from '../../workers/remote-worker.js';
import type { CallEnvironment } from '../environment.js';
import { CallPlacement, type OpenStream, type PlacedCall, type Placement } from '../placement.js';

/** Sends each call to the worker that was last known to own its shard. See `src/rpc/sharding.ts`. */
export function sharded(
  env: CallEnvironment,
  shardOf: (input: unknown) => number,
  resume: AnyMethod['resume'],
): Placement {
  const owners = env.shardOwners.get(shardOf) ?? [];
  env.shardOwners.set(shardOf, owners);
  return {
    prepare(options: ShardedOptions | undefined, input): ShardedOptions {
      const shard = shardOf(input);
      return options === undefined ? { shard } : Object.assign(options, { shard });
    },
    serverStream: (input, options, open) =>
      resume === undefined
        ? open(input)
        : resumableStream(env.clock, copyInput('serverStream', input), options, open, resume),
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
  private readonly endMs: number;
  private misses = 0;

  constructor(call: PlacedCall, owners: (NodeId | undefined)[]) {
    super(call);
    const { env, deadlineMs } = call;
    const options: ShardedOptions | undefined = call.options;
    this.owners = owners;
    this.shard = options?.shard ?? 0;
    this.endMs = Number.isFinite(deadlineMs) ? deadlineMs : env.clock.nowMs() + env.classTimeoutsMs.data;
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

  onRejected(error: RpcError): boolean {
    if (!isRedirect(error)) return false;
    this.owners[this.shard] = redirectTarget(error);
    this.call.retryIfAllowed(error, false);
    return true;
  }

  /** Attempts that cannot have reached the handler are limited only by the deadline. */
  costOf({ maybeExecuted, reason }: RpcError): RetryCost {
    return maybeExecuted || reason === 'OVERLOADED' || reason === 'APPLICATION' ? 'token' : 'uncounted';
  }

  override reacquire(error: RpcError): void {
    const { call } = this;
    const { clock, random } = call.env;
    const owner = this.owner();
    this.misses += 1;
    const hasReachableOwner = isRedirect(error) && this.misses <= 2 && owner !== undefined && isReachable(owner);
    const pauseMs = hasReachableOwner
      ? 0
      : Math.max(error.retryAfterMs ?? 0, backoffMs(BACKOFF, this.misses, random.float()));
    // Leaves the last attempt time for its reply, so that the call's error names what it waited for.
    if (clock.nowMs() + 2 * pauseMs >= this.endMs) call.giveUp(isRedirect(error) ? redirectTimeout(error) : error);
    else if (hasReachableOwner) call.begin();
    else call.pause(pauseMs);
  }

  /** Only the owner can serve the call. */
  override allowsExtraAttempt(): boolean {
    return false;
  }

  private pick(route: WorkerRoute<RemoteWorker>): RemoteWorker | undefined {
    const { random, router } = this.call.env;
    const owner = this.owner();
    if (owner !== undefined && isReachable(owner)) return owner;
    if (owner?.channel.state === 'idle') owner.channel.connect();
    const others = route.workers.filter(isReachable);
    return others.length > 0 ? others[random.int(others.length)] : router.pick(route, undefined);
  }

  private owner(): RemoteWorker | undefined {
    return this.call.env.workers.get(this.owners[this.shard]);
  }
}

/** Returns a stream that is opened again when its owner is lost. All its parts share the timeout in `options`. */
function resumableStream(
  clock: Clock,
  first: unknown,
  options: ClusterCallOptions,
  open: OpenStream,
  resume: NonNullable<AnyMethod['resume']>,
): AsyncIterable<unknown> {
  const endMs = options.timeoutMs ? clock.nowMs() + options.timeoutMs : undefined;
  async function* read(): AsyncGenerator<unknown, void, undefined> {
    const last: unknown[] = [];
    for (;;) {
      if (endMs !== undefined) Object.assign(options, { timeoutMs: Math.max(endMs - clock.nowMs(), Number.EPSILON) });
      try {
        for await (const message of open(last.length === 0 ? first : resume(first, last[0]))) {
          last[0] = message;
          yield message;
        }
        return;
      } catch (error) {
        if (!(error instanceof RpcError && isOwnerLost(error))) throw error;
      }
    }
  }
  return read();
}

/** An ejected worker counts as reachable, because no other worker can serve its shards. */
function isReachable({ isSilent, isDraining, channel }: RemoteWorker): boolean {
  return !isSilent && channel.state === 'ready' && !isDraining;
}

const BACKOFF = { baseMs: 2, maxMs: 200 };

import { backoffMs, type NodeId, type RpcError } from '../../../base/index.js';
import { type MethodRef, redirectTarget, redirectTimeout, redirectWaitMs } from '../../../rpc/index.js';
import { noWorker } from '../../balancing/no-worker.js';
import type { WorkerRoute } from '../../balancing/route.js';
import { USABILITY } from '../../balancing/strategy.js';
import type { RemoteWorker } from '../../workers/remote-worker.js';
import type { CallEnvironment, KnownShards } from '../environment.js';
import { type Wait, waitTimeout } from '../waiting-calls.js';
import { OwnerSlot } from './owner-slot.js';
import { type CallView, Picker, type Step } from './picker.js';
import { needsSlot } from './queued.js';

/**
 * Searches for the owner of a call's shard; see `src/rpc/sharding.ts`. An unresponsive owner gets no call, because the outcome
 * would be unknown. The call goes to other workers instead, until one of them takes over or the owner recovers.
 */
export class OwnerPicker extends Picker {
  readonly mode = 'owner';
  private readonly known: KnownShards;
  private readonly shard: number;
  /** When the search for the owner ends. */
  private endMs: number;
  private misses = 0;
  /** The owner that the last redirect named. */
  private target: NodeId | undefined;
  /** A draining worker that has rejected the call. Asking it again would risk a call in flight when it closes. */
  private avoided: RemoteWorker | undefined;
  private lastWait: OwnerSlot | undefined;
  /** The last redirect after which the call had to wait for its partition. */
  private heldBackBy: RpcError | undefined;

  constructor(call: CallView) {
    super(call);
    this.known = knownShards(call.env, call.method);
    this.shard = call.method.shard ?? 0;
    this.endMs = endOfSearch(call);
  }

  pick(route: WorkerRoute<RemoteWorker>): Step {
    const { env, options } = this.call;
    const pause = this.skipAttempt();
    if (pause !== undefined) return pause;
    const worker = this.pickWorker(route);
    if (worker !== undefined) {
      this.known.owners[this.shard] = worker.record.id;
      return this.withSlot(worker);
    }
    const error = noWorker(route, env.router.known, env.watcher?.lastError);
    // If any worker has served these shards, a lack of workers is treated as a deployment, not a wrong name.
    const waits = this.known.owners.length > 0 || route.workers.length > 0 || options?.waitForReady === true;
    return waits && error.retryable ? this.backOff(error) : error;
  }

  /** Continues the search after a worker has rejected the call because it does not serve the shard. */
  findOwner(error: RpcError): Step {
    const { call } = this;
    const waitMs = redirectWaitMs(error);
    if (waitMs !== undefined) this.endMs = Math.min(call.deadlineMs, endOfSearch(call) + waitMs);
    this.target = redirectTarget(error);
    this.known.owners[this.shard] = this.target;
    this.misses += 1;
    const owner = this.misses <= 2 && call.env.clock.nowMs() < this.endMs ? this.usableOwner() : undefined;
    if (owner !== undefined) return this.withSlot(owner);
    if (error.reason === 'PARTITION_MOVED') {
      this.heldBackBy = error;
      this.known.heldBackAtMs[this.shard] = call.env.clock.nowMs();
    }
    return this.pause(error, () => this.timeoutError(error)) ?? this.timeoutError(error);
  }

  /** Continues after a worker has rejected the call because its method has no free slot. */
  awaitSlot(error: RpcError): Step {
    const owner = this.usableOwner();
    const step = owner && this.withSlot(owner);
    return step instanceof OwnerSlot ? step : this.backOff(error);
  }

  override backOff(error: RpcError): Step {
    this.misses += 1;
    // A quiet stream may have been open at its last owner for any time.
    if (error.maybeExecuted) this.endMs = endOfSearch(this.call);
    return this.pause(error, () => waitTimeout(error)) ?? error;
  }

  override onEnd(worker: RemoteWorker, error: RpcError | undefined): void {
    super.onEnd(worker, error);
    // A closing shard accepts nested calls at intervals.
    const isNested = this.call.options?.context !== undefined;
    if (worker.standing.isDraining && !isNested && error?.reason !== 'OVERLOADED') this.avoided = worker;
  }

  /** Only the owner can serve the call. */
  override allowsExtraAttempt(): boolean {
    return false;
  }

  /**
   * Pauses again if the partition has just rejected another call. Otherwise the attempts of many waiting calls would load the
   * workers, and take the slots from the calls to open partitions.
   */
  private skipAttempt(): Step | undefined {
    const { heldBackBy } = this;
    const agoMs = this.call.env.clock.nowMs() - (this.known.heldBackAtMs[this.shard] ?? 0);
    if (heldBackBy === undefined || agoMs >= QUIET_MS) return undefined;
    this.misses += 1;
    return this.pause(heldBackBy, () => this.timeoutError(heldBackBy));
  }

  private timeoutError(redirect: RpcError): RpcError {
    return redirectTimeout(redirect, !Number.isFinite(this.call.deadlineMs));
  }

  /** A draining or unready worker grants no slots, but may still own partitions. */
  private withSlot(worker: RemoteWorker): RemoteWorker | Wait {
    const grantsSlots = (): boolean => !worker.standing.isDraining && worker.unready === undefined;
    if (!needsSlot(this.call.method.definition, this.call.route()) || !grantsSlots()) return worker;
    this.lastWait = new OwnerSlot(this, worker, this.lastWait, () => grantsSlots() && this.usableOwner() === worker);
    return this.lastWait;
  }

  /** `undefined` if the attempt after the pause would have no time for its reply, which names what the call waits for. */
  private pause({ retryAfterMs = 0 }: RpcError, explain: () => RpcError): Step | undefined {
    const { clock, random } = this.call.env;
    const pauseMs = Math.max(retryAfterMs, backoffMs(BACKOFF, this.misses, random.float()));
    return clock.nowMs() + 2 * pauseMs < this.endMs ? { pauseMs, explain } : undefined;
  }

  private pickWorker(route: WorkerRoute<RemoteWorker>): RemoteWorker | undefined {
    const { random, router } = this.call.env;
    const owner = this.usableOwner();
    if (owner !== undefined) return owner;
    const member = router.subsetOf(route) === undefined ? undefined : router.pick(route, undefined);
    if (member?.usability === USABILITY.alive) return member;
    // A demoted worker is unlikely to get the lease of a shard.
    // The client's own draining worker is suspected too: it may know no owner, and would be asked forever.
    const isPromising = ({ standing }: RemoteWorker): boolean => !standing.isDemoted && standing.tier !== 'suspected';
    const others = route.workers.filter((worker) => isReachable(worker) && isPromising(worker));
    if (others.length > 0) return others[random.int(others.length)];
    const mayOwn = ({ standing }: RemoteWorker): boolean => standing.isDraining && standing.responds;
    return router.pick(route, undefined) ?? (this.misses === 0 ? route.workers.find(mayOwn) : undefined);
  }

  /** A draining worker serves the shards that streams hold there, but gets a call only after a redirect to it. */
  private usableOwner(): RemoteWorker | undefined {
    const { env, method } = this.call;
    const target = env.workers.get(this.target);
    const isLingering = target?.standing.isDraining === true && target !== this.avoided;
    const owner = isLingering ? target : env.workers.get(this.known.owners[this.shard]);
    if (owner === undefined || !owner.record.methods.some(({ name }) => name === method.name)) return undefined;
    // The call waits for the handshake. Nothing else would keep the connection open until its next attempt.
    const isUntried = owner.connection === 'idle' || owner.isDialing;
    if (env.workers.connectsOnDemand && isUntried && owner.usability === USABILITY.alive) return owner;
    if (owner.connection === 'idle') env.workers.connect(owner);
    return (isLingering ? isResponsive(owner) : isReachable(owner)) ? owner : undefined;
  }
}

/** The worker that was last known to own a shard of a method, if it can get a call immediately. */
export function knownOwner(
  { workers, shards }: CallEnvironment,
  method: string,
  shard: number,
): RemoteWorker | undefined {
  const owner = workers.get(shards.get(method)?.owners[shard]);
  return owner !== undefined && isReachable(owner) ? owner : undefined;
}

/** Goes by names, because each call of a pooled handler has a new copy of its definition. A call by name has no shard to remember. */
function knownShards({ shards }: CallEnvironment, { name, shard }: MethodRef): KnownShards {
  const empty = { owners: [], heldBackAtMs: [] };
  if (shard === undefined) return empty;
  return shards.getOrInsert(name, shards.getOrInsert(name.slice(0, name.lastIndexOf('.') + 1), empty));
}

function endOfSearch({ env, deadlineMs }: CallView): number {
  return Number.isFinite(deadlineMs) ? deadlineMs : env.clock.nowMs() + env.classTimeoutsMs.data;
}

/** An ejected worker counts as reachable, because no other worker can serve its shards. */
function isReachable(worker: RemoteWorker): boolean {
  return isResponsive(worker) && !worker.standing.isDraining;
}

function isResponsive({ standing, connection }: RemoteWorker): boolean {
  return standing.responds && connection === 'ready';
}

const BACKOFF = { baseMs: 2, maxMs: 200 };
/** How long the rejection of one call stands for the other waiting calls of its partition. */
const QUIET_MS = 20;

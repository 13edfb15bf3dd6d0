import type { Timer } from '../base/index.js';
import { chainOf } from '../client/index.js';
import { type CallContext, callOf } from '../rpc/index.js';
import type { MembershipHost } from '../shards/index.js';
import { Activation, type ActivationHost, type ActivationShard } from './activation.js';
import type { ActiveActors } from './active-actors.js';
import type { ActorMethod } from './api.js';
import type { ShardNeed } from './needs.js';
import type { ActorStore } from './store.js';
import type { HoldingStream } from './stream-durations.js';

export interface ShardHost extends ActivationHost, Pick<MembershipHost, 'drainEndMs'> {
  /** The active actors of all shards. */
  readonly active: ActiveActors;
}

/** The part of a `ShardMembership` that a shard uses. */
export interface ShardHolder {
  readonly lease: { readonly isHeld: boolean };
  readonly store: ActorStore;
  require(shard: number, need: ShardNeed): boolean;
  /** Called when the last stream that held a shard has ended. */
  onMovable(): void;
  /** Called when the claim of a shard can be released. */
  wake(): void;
}

/**
 * The active actors of one claim on a shard. The shard is open, then closing until its running calls end, then released.
 * Streams that cannot resume hold it: if it has to move, it lingers, which means that it stays open until they end.
 */
export class Shard implements ActivationShard {
  readonly host: ShardHost;
  readonly number: number;
  /** The revision of the claim. */
  readonly token: number;
  readonly actors = new Map<string, Activation>();
  isOpen = true;
  isReleased = false;
  /** Set while a draining worker keeps the shard open for nested calls, because no other worker takes it. */
  isBorrowed = false;
  busyCount = 0;
  /** When the streams of a lingering shard are cut. */
  lingersUntilMs = 0;
  private readonly holder: ShardHolder;
  /** The timers that close a lingering shard and end its streams. */
  private lingering: readonly Timer[] | undefined;
  private readonly streams = new Set<HoldingStream>();
  private waitsForStreams = true;
  private closedAtMs = 0;
  /** Whether a save with this token may still arrive at the store. */
  private isTainted = false;

  constructor(host: ShardHost, holder: ShardHolder, number: number, token: number) {
    this.host = host;
    this.holder = holder;
    this.number = number;
    this.token = token;
  }

  get store(): ActorStore {
    return this.holder.store;
  }

  /** Whether no other worker can own the shard now. It reads the clock, so it is correct even after a process pause. */
  get isHeld(): boolean {
    return !this.isReleased && this.holder.lease.isHeld;
  }

  /** The number of streams that hold the shard. */
  get streamCount(): number {
    return this.streams.size;
  }

  get isLingering(): boolean {
    return this.lingering !== undefined;
  }

  /** Asks for an owner that meets `need`. Returns false if no worker does. */
  require(need: ShardNeed): boolean {
    return this.holder.require(this.number, need);
  }

  /**
   * Whether a call runs here, instead of waiting for the next owner.
   *
   * @param holdingMethod the call's method, if it is a stream that cannot resume
   */
  accepts(key: string, context: CallContext, holdingMethod: ActorMethod | undefined): boolean {
    if (!this.isHeld || (this.isBorrowed && !mayUseBorrowedShard(context, holdingMethod))) return false;
    if (!this.isOpen && !this.isTooUrgentToWait(context)) {
      if (chainOf(context).length === 0 || !this.acceptsNested(key)) return false;
    }
    return holdingMethod === undefined || !this.isLingering || this.acceptsLateStream(holdingMethod, context);
  }

  /** Whether a call would miss its deadline if it waited for the end of the grace period and for the next owner. */
  isTooUrgentToWait(context: CallContext): boolean {
    if (!this.isLingering || !this.waitsForStreams || this.streamCount === 0) return false;
    const untilMoveMs = this.lingersUntilMs - this.host.worker.clock.nowMs();
    // Without a limit, overlapping streams could hold the shard for ever.
    return (
      Number.isFinite(untilMoveMs) && (context.remainingMs() ?? Number.POSITIVE_INFINITY) < untilMoveMs + HANDOVER_MS
    );
  }

  activate(key: string, certificate: string): Activation {
    const actor = new Activation(this, key, certificate);
    this.actors.set(key, actor);
    this.host.active.add(actor);
    actor.load();
    return actor;
  }

  forget(actor: Activation): void {
    if (this.actors.delete(actor.key)) this.host.active.delete(actor);
  }

  countBusy(by: 1 | -1): void {
    this.busyCount += by;
    this.releaseIfUnused();
  }

  hold(stream: HoldingStream): void {
    this.streams.add(stream);
    if (!this.isOpen) {
      // A closing shard has accepted the stream as a nested call.
      this.lingering ??= [
        this.host.worker.clock.setTimer(this.host.settings.handlerTimeoutMs, () => this.endStreams()),
      ];
    }
  }

  letGo(stream: HoldingStream): void {
    this.streams.delete(stream);
    if (this.streamCount > 0) return;
    if (this.isLingering || !this.isOpen) this.close();
    else this.holder.onMovable();
  }

  /** Closes the shard when its streams have ended, and ends them after `limitMs` or `streamGraceMs`. */
  leave(limitMs: number): void {
    if (this.streamCount === 0) this.close();
    const { clock } = this.host.worker;
    const graceMs = Math.min(limitMs, this.host.settings.streamGraceMs);
    const endsInTime = this.isLingering && this.lingersUntilMs <= Math.ceil(clock.nowMs() + graceMs);
    if (!this.isOpen || endsInTime) return;
    this.stopLingering();
    this.lingersUntilMs = clock.nowMs() + graceMs;
    // The last calls need time to finish too.
    const openMs = graceMs - Math.min(graceMs / 10, LAST_CALLS_MS_MAX);
    this.lingering = Number.isFinite(graceMs)
      ? [clock.setTimer(openMs, () => this.close()), clock.setTimer(graceMs, () => this.endStreams())]
      : [];
  }

  /** Reverses {@link leave}, unless the shard has closed. */
  stay(): void {
    if (this.isOpen) this.stopLingering();
  }

  /**
   * A late save could overwrite those of the actor's next activation, which therefore needs a new claim with a higher
   * token.
   */
  taint(): void {
    this.isTainted = true;
    this.waitsForStreams = false;
    this.close();
  }

  /** Sends the waiting calls to the next owner, and lets the running ones end. */
  close(): void {
    if (this.isOpen) {
      this.isOpen = false;
      this.closedAtMs = this.host.worker.clock.nowMs();
      for (const actor of this.actors.values()) actor.rejectWaiting('it is moving to another worker');
    }
    this.releaseIfUnused();
  }

  /** Deactivates all actors, even busy ones. */
  drop(why: string): void {
    if (this.isReleased) return;
    this.isOpen = false;
    this.isReleased = true;
    for (const actor of this.actors.values()) actor.deactivate(why);
    this.stopLingering();
    this.holder.wake();
  }

  /**
   * Whether a closing shard accepts a nested call, one that an actor is waiting for. The shard's running calls may
   * depend on it, and would deadlock otherwise. Nested calls are accepted only in alternate intervals, so that a steady
   * stream of them cannot block the handover.
   */
  private acceptsNested(key: string): boolean {
    const interval = Math.floor((this.host.worker.clock.nowMs() - this.closedAtMs) / NESTED_INTERVAL_MS);
    return interval % 2 === 1 && (!this.isTainted || this.actors.has(key));
  }

  /** A new stream delays a lingering shard and may be cut, so it waits for the next owner if it can. */
  private acceptsLateStream(method: ActorMethod, context: CallContext): boolean {
    const { worker, streamDurations } = this.host;
    // The running streams may wait for one that this worker opens.
    const { role, id } = context.peer;
    if (role === 'worker' && id === worker.id) return true;
    const nowMs = worker.clock.nowMs();
    const isUrgent = this.isTooUrgentToWait(context);
    const remainingMs = context.remainingMs() ?? 0;
    for (const stream of this.streams) {
      if (isUrgent && !streamDurations.endsWithin(stream, remainingMs, nowMs)) return true;
      if (stream.method === method && streamDurations.isSubscription(stream)) return true;
    }
    return false;
  }

  private releaseIfUnused(): void {
    if (this.isOpen || this.busyCount > 0 || (this.waitsForStreams && this.streamCount > 0)) return;
    this.drop('it has moved to another worker');
  }

  private endStreams(): void {
    const { worker, settings } = this.host;
    const methods = [...new Set([...this.streams].map(({ method }) => method.name))];
    const fields = { type: settings.name, shard: this.number, streams: this.streamCount, methods };
    const message = 'streams without resume are cut, because their actors must move';
    if (this.streamCount > 0 && Number.isFinite(settings.streamGraceMs)) worker.logger.info(fields, message);
    else if (this.streamCount > 0)
      worker.logger.warn(
        fields,
        `${message}; if they are endless, give defineActor resume, or implementActor streamGraceMs`,
      );
    this.waitsForStreams = false;
    this.close();
  }

  private stopLingering(): void {
    for (const timer of this.lingering ?? []) timer.cancel();
    this.lingering = undefined;
    this.lingersUntilMs = 0;
  }
}

/** A stream of another worker could hold the shard until the drain times out. If that worker drains too, it borrows the shard next. */
function mayUseBorrowedShard(context: CallContext, holdingMethod: ActorMethod | undefined): boolean {
  return holdingMethod === undefined ? context.peer.role === 'worker' : callOf(context)?.isOwnWork === true;
}

/** Longer than a client's maximum backoff. */
const NESTED_INTERVAL_MS = 250;
const LAST_CALLS_MS_MAX = 5_000;
/** The time that is allowed for releasing a shard, and for its calls to find the next owner. */
export const HANDOVER_MS = 500;

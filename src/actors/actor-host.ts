import { RpcError, type Timer } from '../base/index.js';
import type { ClusterClient } from '../client/index.js';
import type { MetadataLease } from '../metadata/index.js';
import {
  asRejection,
  type CallContext,
  type Implementation,
  isExemptFromShedding,
  type Service,
} from '../rpc/index.js';
import { ShardAttachment } from '../shards/index.js';
import type { WorkerHost } from '../worker/index.js';
import type { Activation } from './activation.js';
import { ActiveActors } from './active-actors.js';
import type { ActorHandler, ActorMethod, ActorSettings } from './api.js';
import { DeadlockDetector } from './deadlocks.js';
import { type KeyedInput, shardOfKey } from './definition/index.js';
import { Mailboxes } from './mailboxes.js';
import { meets } from './needs.js';
import { HANDOVER_MS, type ShardHost } from './shard.js';
import { ShardMembership } from './shard-membership.js';
import { StreamDurations } from './stream-durations.js';
import { subscribe } from './subscription.js';

/** One actor type on one worker. It dispatches calls to their actors. */
export class ActorHost extends ShardAttachment<ShardMembership, ActorSettings> implements ShardHost {
  readonly busy = new Map<Activation, number>();
  readonly mailboxes: Mailboxes;
  readonly streamDurations = new StreamDurations();
  readonly deadlocks: DeadlockDetector;
  readonly internalService: Implementation;
  turns = 0;
  yieldedAtMs = 0;
  lastLoad = Promise.resolve();
  sweeps = 0;
  readonly active = new ActiveActors();
  /** The methods that {@link onCopied} has warned about. */
  private readonly costlyMethods = new Set<string>();
  private timer: Timer | undefined;
  private sweptAtMs = 0;

  constructor(worker: WorkerHost, settings: ActorSettings, service: Service, handlers: Record<string, ActorHandler>) {
    super(worker, settings);
    this.mailboxes = new Mailboxes(settings.mailboxMax, worker.clock);
    this.deadlocks = new DeadlockDetector(worker, settings.name, this.mailboxes);
    this.internalService = this.deadlocks.service;
    for (const [name, handler] of Object.entries(handlers)) {
      const isUnary = service.methods[name]?.kind === 'unary';
      const isExempt = isExemptFromShedding(service.methods[name], worker);
      const method = { name, handler, isReadOnly: settings.readOnly.includes(name), isOfStream: !isUnary, isExempt };
      const holdsShard = service.methods[name]?.resume === undefined;
      this.handlers[name] = isUnary
        ? (message, context) => this.find(message, context).call(method, (message as KeyedInput).input, context)
        : (message, context) => {
            const actor = this.find(message, context, holdsShard ? method : undefined);
            return subscribe(actor, method, (message as KeyedInput).input, context, holdsShard);
          };
    }
  }

  override start(): void {
    this.sweptAtMs = this.worker.clock.nowMs();
    this.tick();
    super.start();
  }

  /** Does not wait for lingering shards: the server waits for their streams, and admits their calls meanwhile. */
  override drain(timeoutMs: number): Promise<void> {
    // Replaces the deadlines of shards that already linger.
    for (const shard of this.membership?.shards ?? []) shard?.stay();
    // The end of a drain is reserved for releasing the last shards, so that no call is on its way when the worker closes.
    return super.drain(timeoutMs - Math.min(timeoutMs / 20, HANDOVER_MS));
  }

  onCopied({ name }: ActorMethod, objectCount: number): void {
    if (objectCount < COSTLY_OBJECTS || this.costlyMethods.has(name)) return;
    this.costlyMethods.add(name);
    this.worker.logger.warn(
      { type: this.settings.name, method: name, objects: objectCount },
      "each call copies a large actor state; list the method in implementActor's readOnly, or keep caches outside the state",
    );
  }

  override close(): Promise<void> {
    this.timer?.cancel();
    return super.close();
  }

  protected newMembership({ metadata }: ClusterClient, lease: MetadataLease): ShardMembership {
    return new ShardMembership(this, metadata, lease);
  }

  /** Returns the actor of a call, and activates it if needed. @throws RpcError `ACTOR_MOVED`, `INPUT_INVALID`, `OVERLOADED` */
  private find(message: unknown, context: CallContext, holdingMethod?: ActorMethod): Activation {
    const key = (message as Partial<KeyedInput> | undefined)?.key;
    if (typeof key !== 'string') throw badKey(context);
    const number = shardOfKey(key);
    const shard = this.membership?.shards[number];
    if (this.haveCallsEnded || shard?.accepts(key, context, holdingMethod) !== true) {
      this.borrow(number, context);
      throw this.redirection(number, context);
    }
    const active = shard.actors.get(key);
    if (active !== undefined) return active;
    // Keys with lone surrogates would share their UTF-8 form, and so their state.
    if (key === '' || key.length > KEY_CHARS_MAX || !key.isWellFormed()) throw badKey(context);
    // No other worker can take an actor whose shard streams hold here, or that a closing shard is waiting for.
    if (this.worker.unready() !== undefined && shard.isOpen && shard.streamCount === 0) {
      this.membership?.offer(shard);
      throw this.redirection(number, context);
    }
    const { name, actorsMax } = this.settings;
    const { fingerprint } = context.peer;
    if (this.active.size >= actorsMax && !this.active.makeRoomFor(fingerprint)) {
      throw asRejection(RpcError.of('OVERLOADED', `the worker has ${actorsMax} active actors of ${name} (actorsMax)`));
    }
    return shard.activate(key, fingerprint);
  }

  private redirection(shard: number, context: CallContext): RpcError {
    const { membership, rejection, settings } = this;
    if (rejection !== undefined) return rejection;
    const own = membership?.shards[shard];
    if (own?.isLingering === true) {
      const details = { waitMs: Math.max(0, own.lingersUntilMs - this.worker.clock.nowMs()) };
      const message = `shard ${shard} of ${settings.name} moves when its streams on worker ${this.worker.id} have ended`;
      return asRejection(RpcError.of('ACTOR_MOVED', message, { details }));
    }
    const member = membership?.lease.isHeld === true ? membership.owners.memberOf(shard) : undefined;
    const need = { method: context.method.slice(settings.name.length + 1) };
    if (member !== undefined && !meets(member, need) && membership?.require(shard, need) === true) {
      const message = `shard ${shard} of ${settings.name} is moving from worker ${member.worker}, which lacks ${context.method}`;
      return asRejection(RpcError.of('ACTOR_MOVED', message));
    }
    const { where, ...owner } = this.locate(shard);
    return asRejection(RpcError.of('ACTOR_MOVED', `shard ${shard} of ${settings.name} ${where}`, owner));
  }

  /** Deactivates the actors that are stuck or idle. */
  private tick(): void {
    const { clock, logger } = this.worker;
    const { name, handlerTimeoutMs, idleMs } = this.settings;
    const nowMs = clock.nowMs();
    for (const [actor, sinceMs] of this.busy) {
      if (nowMs - sinceMs < handlerTimeoutMs) continue;
      const why = `${actor.activity} took more than ${handlerTimeoutMs} ms (handlerTimeoutMs)`;
      logger.error({ type: name, key: actor.key, why }, 'an actor is stuck and is deactivated');
      actor.deactivate(why);
    }
    if (nowMs - this.sweptAtMs >= idleMs / 2) {
      this.sweptAtMs = nowMs;
      this.sweeps += 1;
      for (const shard of this.membership?.shards ?? []) {
        for (const actor of shard?.actors.values() ?? []) {
          if (actor.isIdle && this.sweeps - actor.usedAt > 2) actor.deactivate('it was idle');
        }
      }
    }
    // An unready worker releases each shard when its last actor is gone.
    if (this.worker.unready() !== undefined) this.membership?.wake();
    const tickMs = Math.min(TICK_MS_MAX, idleMs / 2, handlerTimeoutMs / 4);
    this.timer = clock.setTimer(tickMs, () => this.tick(), { unref: true });
  }
}

function badKey({ method }: CallContext): RpcError {
  const form = `{ key, input }, where key is well-formed text of 1 to ${KEY_CHARS_MAX} characters`;
  return asRejection(RpcError.of('INPUT_INVALID', `${method} belongs to an actor type and takes ${form}`));
}

const KEY_CHARS_MAX = 512;
/** A call with a state of this many objects takes several milliseconds. */
const COSTLY_OBJECTS = 10_000;
const TICK_MS_MAX = 1_000;

import { Activation, type ActivationHost, type ActivationShard } from './activation.js';
import type { ActiveActors } from './active-actors.js';
import type { ActorStore } from './store.js';

export interface ShardHost extends ActivationHost {
  /** The active actors of all shards. */
  readonly active: ActiveActors;
}

/** The part of a `ShardMembership` that a shard uses. */
export interface ShardHolder {
  readonly lease: { readonly isHeld: boolean };
  readonly store: ActorStore;
  /** Called when the claim of a shard can be released. */
  wake(): void;
}

/**
 * The active actors of one claim on a shard. The shard is open, then closing until its running calls end, then over.
 */
export class Shard implements ActivationShard {
  readonly host: ShardHost;
  readonly number: number;
  /** The revision of the claim. */
  readonly token: number;
  readonly actors = new Map<string, Activation>();
  isOpen = true;
  isReleased = false;
  private readonly holder: ShardHolder;
  private busyCount = 0;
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

  /**
   * Whether a closing shard accepts a nested call, one that an actor is waiting for. The shard's running calls may
   * depend on it, and would deadlock otherwise. Nested calls are accepted only in alternate intervals, so that a steady
   * stream of them cannot block the handover.
   */
  acceptsNested(key: string): boolean {
    const interval = Math.floor((this.host.worker.clock.nowMs() - this.closedAtMs) / NESTED_INTERVAL_MS);
    return interval % 2 === 1 && (!this.isTainted || this.actors.has(key));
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
    if (!this.isOpen && this.busyCount === 0) this.drop('it has moved to another worker');
  }

  /**
   * A late save could overwrite those of the actor's next activation, which therefore needs a new claim with a higher
   * token.
   */
  taint(): void {
    this.isTainted = true;
    this.close();
  }

  /** Sends the waiting calls to the next owner, and lets the running ones end. */
  close(): void {
    if (!this.isOpen) return;
    this.isOpen = false;
    this.closedAtMs = this.host.worker.clock.nowMs();
    if (this.busyCount === 0) this.drop('it has moved to another worker');
    else for (const actor of this.actors.values()) actor.rejectWaiting('it is moving to another worker');
  }

  /** Deactivates all actors, even busy ones. */
  drop(why: string): void {
    if (this.isReleased) return;
    this.isOpen = false;
    this.isReleased = true;
    for (const actor of this.actors.values()) actor.deactivate(why);
    this.holder.wake();
  }
}

/** Longer than a client's maximum backoff. */
const NESTED_INTERVAL_MS = 250;

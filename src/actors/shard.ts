import { Activation, type ActivationHome, type ActivationHost } from './activation.js';
import type { ActorStore } from './store.js';

export interface ShardHost extends ActivationHost {
  /** The number of active actors in all shards. */
  activeCount: number;
}

/** What a shard needs of its `Tenure`. */
export interface ShardHolder {
  readonly lease: { readonly isHeld: boolean };
  readonly store: ActorStore;
  /** Called when the claim of a shard can be released. */
  wake(): void;
}

/** The active actors of one claim on a shard. It is open, then closing until its running calls have ended, and then over. */
export class Shard implements ActivationHome {
  readonly host: ShardHost;
  readonly number: number;
  /** The revision of the claim. */
  readonly token: number;
  readonly actors = new Map<string, Activation>();
  isOpen = true;
  isOver = false;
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

  /** Whether no other worker can own the shard now. It reads the clock, so it is right after a pause too. */
  get isHeld(): boolean {
    return !this.isOver && this.holder.lease.isHeld;
  }

  /**
   * Whether a closing shard accepts a call that an actor waits for. Its running calls may depend on that one, and then could never
   * end. Such calls are accepted only in every other interval, so that a steady flow of them cannot keep the shard here.
   */
  acceptsNested(key: string): boolean {
    const interval = Math.floor((this.host.worker.clock.nowMs() - this.closedAtMs) / NESTED_INTERVAL_MS);
    return interval % 2 === 1 && (!this.isTainted || this.actors.has(key));
  }

  activate(key: string): Activation {
    const actor = new Activation(this, key);
    this.actors.set(key, actor);
    this.host.activeCount += 1;
    actor.load();
    return actor;
  }

  forget(actor: Activation): void {
    if (this.actors.delete(actor.key)) this.host.activeCount -= 1;
  }

  countBusy(by: 1 | -1): void {
    this.busyCount += by;
    if (!this.isOpen && this.busyCount === 0) this.drop('it has moved to another worker');
  }

  /** The late save could overwrite those of the actor's next activation, so that one needs a new claim with a higher token. */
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

  /** Deactivates all actors, whatever they do. */
  drop(why: string): void {
    if (this.isOver) return;
    this.isOpen = false;
    this.isOver = true;
    for (const actor of this.actors.values()) actor.deactivate(why);
    this.holder.wake();
  }
}

/** Longer than the longest pause between the attempts of a client. */
const NESTED_INTERVAL_MS = 250;

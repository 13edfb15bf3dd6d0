import { clusterError } from '../base/index.js';
import type { Actor } from './api.js';
import type { ActorState } from './state/index.js';

/** The part of an `Activation` that its handle uses. */
interface HandleOwner extends Omit<Actor<unknown>, 'state'> {
  readonly title: string;
  readonly memory: ActorState;
  readonly handle: ActorHandle;
  readonly endedBecause: string | undefined;
}

/**
 * An actor, as its unary handlers see it. A failed handler may leave work running, such as the other branches of a
 * `Promise.all`. That work keeps a replaced handle, which cannot save. Timers of earlier calls have the same handle, so it
 * still reaches the state, unless that is isolated.
 */
export class ActorHandle implements Actor<unknown> {
  private readonly actor: HandleOwner;

  constructor(actor: HandleOwner) {
    this.actor = actor;
  }

  /** JavaScript handlers may keep a timer or a helper that saves on the handle. A new handle would lack them. */
  static isReplaceable(handle: ActorHandle): boolean {
    return handle.actor.memory.isIsolated || Reflect.ownKeys(handle).every((name) => name === 'actor');
  }

  get key(): string {
    return this.actor.key;
  }

  get fencingToken(): number {
    return this.actor.fencingToken;
  }

  get state(): unknown {
    return this.isDetached ? this.actor.memory.copy() : this.actor.memory.read();
  }

  /** The type forbids this, but JavaScript handlers replace the state without saving it. */
  set state(value: unknown) {
    if (!this.isDetached) this.actor.memory.replace(value);
  }

  /** The type requires a state, but JavaScript handlers call `save()` after a change in place. */
  save(...given: unknown[]): Promise<void> {
    if (this.isReplaced) return this.rejectSave();
    return this.actor.save(given.length === 0 ? this.state : given[0]);
  }

  clear(): Promise<void> {
    return this.isReplaced ? this.rejectSave() : this.actor.clear();
  }

  /** A deactivated actor rejects saves itself, with the cause. */
  private get isReplaced(): boolean {
    return this.actor.handle !== this && this.actor.endedBecause === undefined;
  }

  private get isDetached(): boolean {
    return this.isReplaced && this.actor.memory.isIsolated;
  }

  private rejectSave(): Promise<never> {
    return Promise.reject(
      clusterError('FAILED_PRECONDITION', `${this.actor.title} cannot save for a call that has ended`),
    );
  }
}

import type { Actor, ActorMethod } from './api.js';
import { Draft, rejectChange, Snapshot } from './state/index.js';

/** The part of an `Activation` that its handles use. */
interface HandleOwner extends Pick<Actor<unknown>, 'key' | 'fencingToken'> {
  readonly state: Snapshot;
  readonly shard: { readonly host: CopyObserver };
  /** `prepare` runs synchronously, and only if `handle` may save. */
  save(handle: ActorHandle, prepare: () => NextState): Promise<void>;
  encode(state: unknown): Uint8Array;
  initialState(): Snapshot;
}

export interface CopyObserver {
  /** A call has got its copy of the state. */
  onCopied(method: ActorMethod, objectCount: number): void;
}

/** A state that is being saved. */
export interface NextState {
  readonly snapshot: Snapshot;
  /** `undefined` deletes the stored state. */
  readonly stored: Uint8Array | undefined;
  onSaved(): void;
}

/**
 * An actor, as one call sees it. The call works on a draft of the state, so nothing has to be undone if it fails. Work that
 * outlives the call, such as a timer or the other branches of a `Promise.all`, can only read.
 */
export class ActorHandle implements Actor<unknown> {
  private readonly actor: HandleOwner;
  private readonly method: ActorMethod;
  private isWritable: boolean;
  private draft: Draft | undefined = undefined;

  constructor(actor: HandleOwner, method: ActorMethod) {
    this.method = method;
    this.actor = actor;
    this.isWritable = !method.isReadOnly;
    // The next call would not find a property that a handler has added.
    Object.preventExtensions(this);
  }

  /**
   * Ends the call of a handle. Returns the state with the call's unsaved changes if they are kept.
   *
   * @throws RpcError `OUTPUT_INVALID` if no message can hold that state
   */
  static close(handle: ActorHandle, keepsChanges: boolean): Snapshot {
    const { actor, draft } = handle;
    handle.isWritable = false;
    handle.draft = undefined;
    try {
      return keepsChanges && draft !== undefined ? new Snapshot(draft.value) : actor.state;
    } finally {
      draft?.close();
    }
  }

  get key(): string {
    return this.actor.key;
  }

  get fencingToken(): number {
    return this.actor.fencingToken;
  }

  get state(): unknown {
    return this.isWritable ? this.openDraft().read() : this.actor.state.view(this);
  }

  /** The type forbids this, but JavaScript handlers replace the state without saving it. */
  set state(value: unknown) {
    if (!this.isWritable) rejectChange();
    const draft = this.openDraft();
    draft.value = draft.include(value);
  }

  /** The type requires a state, but JavaScript handlers call `save()` after a change in place. */
  save(...given: unknown[]): Promise<void> {
    return this.actor.save(this, () => {
      const state = given.length === 0 ? this.state : given[0];
      const stored = this.actor.encode(state);
      const draft = this.isWritable ? this.openDraft() : undefined;
      draft?.rejectLostChanges(state);
      const value = draft?.include(state);
      const onSaved = (): void => {
        if (draft !== undefined) draft.value = value;
      };
      return { snapshot: new Snapshot(state), stored, onSaved };
    });
  }

  clear(): Promise<void> {
    const onSaved = (): void => {
      this.draft = undefined;
    };
    return this.actor.save(this, () => ({ snapshot: this.actor.initialState(), stored: undefined, onSaved }));
  }

  private openDraft(): Draft {
    if (this.draft === undefined) {
      this.draft = new Draft(this.actor.state);
      this.actor.shard.host.onCopied(this.method, this.draft.objectCount);
    }
    return this.draft;
  }
}

import type { Duration } from '../base/index.js';
import type { CallContext, Handler, InputOf } from '../rpc/index.js';
import type { ShardSettings } from '../shards/index.js';
import type { ActorMethods } from './definition/index.js';
import type { ActorStore } from './store.js';

/** An actor, as one call of a unary method sees it. */
export interface Actor<State> {
  readonly key: string;
  /**
   * The call's own copy of the state. Unsaved changes in place are discarded if the handler throws or its last save is
   * rejected. Otherwise later calls see them, until the actor is deactivated. After the call, and in a `readOnly` method, this
   * is the actor's current state, which is frozen: an assignment throws in strict mode, and is otherwise ignored.
   */
  readonly state: State;
  /** Higher than that of every earlier owner of the key. Pass it to other systems that the actor writes to. */
  readonly fencingToken: number;
  /**
   * Stores `state`, which may be any value that a message can hold, and then makes a copy of it the actor's state. The call is
   * answered only after that. A class instance becomes plain data, as in a message.
   *
   * Objects from `actor.state` stay part of it, and any other is copied. Afterwards, continue with either the copy or the original.
   * Changing one and saving the other fails with `FAILED_PRECONDITION`, but a spread of the other can pass as an intended replacement.
   *
   * @throws RpcError `ACTOR_LOST` when the actor has another owner or the outcome is unknown; the actor is deactivated. After any
   * other error, such as `KV_TOO_LARGE` or `KV_FULL`, nothing has changed.
   */
  save(state: State): Promise<void>;
  /**
   * Deletes the stored state and resets to the initial state.
   *
   * @throws RpcError as {@link save}
   */
  clear(): Promise<void>;
}

/** The read-only part of a {@link StreamingActor}. */
export interface ActorView<State> {
  readonly key: string;
  /** The current state, without the unsaved changes of a running call. Changing it throws a `TypeError`. */
  readonly state: State;
  /** Yields {@link state} now and after each save, until the stream ends. A slow reader skips to the latest state. */
  changes(): AsyncIterable<State>;
}

/** An actor, as the handlers of its server streams see it. They run alongside its calls. */
export interface StreamingActor<State> extends ActorView<State> {
  /**
   * Runs `change` between the actor's calls, saves the state that it returns, and resolves to that. If `change` returns
   * nothing, its changes in place are saved.
   *
   * @throws what `change` throws, and then nothing has changed; RpcError as {@link Actor.save}
   */
  update(change: (state: State) => State | undefined | Promise<State | undefined>): Promise<State>;
}

export type ActorHandlers<M extends ActorMethods, State> = {
  readonly [Name in keyof M]: (
    actor: M[Name]['kind'] extends 'unary' ? Actor<State> : StreamingActor<State>,
    input: InputOf<M[Name]>,
    context: CallContext,
  ) => ReturnType<Handler<M[Name]>>;
};

export interface ActorOptions<M extends ActorMethods, State> {
  /** Returns the state of an actor that has saved none. The actor gets a copy. */
  readonly state: (key: string) => State;
  readonly handlers: ActorHandlers<M, NoInfer<State>>;
  /**
   * The version of the state's shape, which is stored with it. A worker never loads or overwrites state of a higher
   * version. Above 1, it requires `migrate`. Default 1.
   */
  readonly version?: number | undefined;
  /** Converts state of a lower version when it is loaded. The next save stores the result. */
  migrate?(stored: unknown, fromVersion: number, key: string): NoInfer<State> | Promise<NoInfer<State>>;
  /**
   * Unary methods that never change the state in place. They share one read-only copy of it. Other calls each get their own,
   * which takes time in proportion to the size of the state. Default: none.
   */
  readonly readOnly?: readonly NoInfer<keyof M & string>[] | undefined;
  /**
   * How long streams without `resume` may delay the move of their actors, before they fail with `ACTOR_LOST`. Set it if such
   * streams are endless. Default: until the drain timeout, and without limit when a worker joins.
   */
  readonly streamGraceMs?: Duration | undefined;
  /** Where the state is saved. Default: the metadata store, one value per actor. */
  readonly store?: ActorStore | undefined;
  /**
   * How long the actors of a dead worker are unavailable, 500 ms to 10 minutes. With a lower value, shorter pauses of a
   * worker or of the directors deactivate its actors. Default 5 s; 5 minutes with the `development` preset.
   */
  readonly leaseMs?: Duration | undefined;
  /** An actor without calls and streams is deactivated after this time, or up to 50 % later. Default 60 s. */
  readonly idleMs?: Duration | undefined;
  /**
   * An actor whose handler or load takes longer is deactivated, so that its next calls can run. Default 20 s; 5 minutes
   * with the `development` preset.
   */
  readonly handlerTimeoutMs?: Duration | undefined;
  /** Maximum number of calls that wait for one actor. More fail with `OVERLOADED`. Default 1,000. */
  readonly mailboxMax?: number | undefined;
  /**
   * Maximum number of active actors of this type on one worker. Calls to further actors fail with `OVERLOADED`. Default
   * 1,000,000.
   */
  readonly actorsMax?: number | undefined;
}

/** The validated options of an actor type, with defaults filled in. */
export interface ActorSettings extends ShardSettings {
  readonly state: (key: string) => unknown;
  readonly store: ActorStore | undefined;
  readonly version: number;
  readonly migrate: ActorOptions<ActorMethods, unknown>['migrate'];
  readonly methods: readonly string[];
  readonly readOnly: readonly string[];
  readonly streamGraceMs: number;
  readonly idleMs: number;
  readonly handlerTimeoutMs: number;
  readonly mailboxMax: number;
  readonly actorsMax: number;
}

/** A method of an actor, or the `update` of a stream. */
export interface ActorMethod {
  readonly name: string;
  readonly handler: ActorHandler;
  readonly isReadOnly: boolean;
  readonly isOfStream: boolean;
  /** Whether its calls are exempt from load shedding. */
  readonly isExempt?: boolean;
}

/** A handler without its types. */
export type ActorHandler = (
  actor: Actor<unknown> | ActorView<unknown>,
  input: unknown,
  context: CallContext,
) => unknown;

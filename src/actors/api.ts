import type { Duration } from '../base/index.js';
import type { CallContext, Handler, InputOf } from '../rpc/index.js';
import type { ActorMethods } from './definition/index.js';
import type { ActorStore } from './store.js';

/** An actor, as the handlers of its unary methods see it. */
export interface Actor<State> {
  readonly key: string;
  /** The state that was last saved, or the initial one. Changes in place stay in memory, and are lost with the activation. */
  readonly state: State;
  /** Higher than that of every earlier owner of the key. Pass it to other systems that the actor writes to. */
  readonly fencingToken: number;
  /**
   * Stores `state`, which may be any value that a message can hold, and then makes it the actor's state. The call is answered
   * only after that.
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

/** An actor, as the handlers of its server streams see it. They run alongside its calls, so they cannot save. */
export interface ActorView<State> {
  readonly key: string;
  readonly state: State;
  /** Yields the state now and after each save, until the stream ends. A slow reader skips to the latest state. */
  changes(): AsyncIterable<State>;
}

export type ActorHandlers<M extends ActorMethods, State> = {
  readonly [Name in keyof M]: (
    actor: M[Name]['kind'] extends 'unary' ? Actor<State> : ActorView<State>,
    input: InputOf<M[Name]>,
    context: CallContext,
  ) => ReturnType<Handler<M[Name]>>;
};

export interface ActorOptions<M extends ActorMethods, State> {
  /** Returns the state of an actor that has saved none. */
  readonly state: (key: string) => State;
  readonly handlers: ActorHandlers<M, NoInfer<State>>;
  /** Where the state is saved. Default: the metadata store, one value per actor. */
  readonly store?: ActorStore | undefined;
  /**
   * How long the actors of a dead worker are unavailable, 500 ms to 10 minutes. With a lower value, shorter pauses of a
   * worker or of the directors deactivate its actors. Default 5 s.
   */
  readonly leaseMs?: Duration | undefined;
  /** An actor without calls and streams is deactivated after this time, or up to 50 % later. Default 60 s. */
  readonly idleMs?: Duration | undefined;
  /** An actor whose handler or load takes longer is deactivated, so that its next calls can run. Default 20 s. */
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
export interface ActorSettings {
  readonly name: string;
  /** The prefix of the type's metadata keys. */
  readonly prefix: string;
  readonly permissions: readonly string[];
  readonly state: (key: string) => unknown;
  readonly store: ActorStore | undefined;
  readonly leaseMs: number;
  readonly idleMs: number;
  readonly handlerTimeoutMs: number;
  readonly mailboxMax: number;
  readonly actorsMax: number;
}

/** A handler without its types. */
export type ActorHandler = (
  actor: Actor<unknown> | ActorView<unknown>,
  input: unknown,
  context: CallContext,
) => unknown;

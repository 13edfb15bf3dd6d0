/** A generated application, as plain data: its services, where they run, who may call them, and what each call does. */
export interface Program {
  /** A handler calls only services that come later in this list, so that no program deadlocks. */
  readonly services: readonly ServicePlan[];
  /** The names of the services of each worker. */
  readonly workers: readonly (readonly string[])[];
  /** The methods that each caller may not call. */
  readonly denied: Readonly<Record<CallerName, readonly string[]>>;
  /** The calls that the tenants make again and again. */
  readonly scripts: readonly Script[];
}

export interface ServicePlan {
  readonly name: string;
  readonly isActor: boolean;
  readonly methods: readonly MethodPlan[];
}

export interface MethodPlan {
  readonly service: string;
  readonly name: string;
  readonly kind: Kind;
  readonly isIdempotent: boolean;
  readonly hasSchema: boolean;
  /** Set if the calls wait in the queue. */
  readonly concurrency: number | undefined;
  /** Whether a batch throws when one of its calls fails, instead of returning an error for that call. */
  readonly failsTogether: boolean;
  /** Whether an upload has a request, which is the id of its call. */
  readonly hasRequest: boolean;
  /** Whether a client stream has `bufferBytesMax`. */
  readonly isBuffered: boolean;
  /** Whether callers pass the messages of an upload as `reopenable`. */
  readonly isReopenable: boolean;
}

/** One call, and what its handler does: it works, writes, makes its nested calls in order, and ends. */
export interface Script {
  readonly method: MethodPlan;
  /** Selects the actor. */
  readonly key: string;
  readonly waitsForReady: boolean;
  /** Whether a tenant with a gateway makes the call through it. */
  readonly prefersGateway: boolean;
  /** The messages that the caller sends. A schema rejects negative ones. */
  readonly inputs: readonly number[];
  /** The pause after each message of a stream. With 0, an upload is an array. */
  readonly pauseMs: number;
  readonly workMs: number;
  /** Whether the handler saves its actor, or writes to the key-value store. */
  readonly writes: boolean;
  readonly nested: readonly Script[];
  /** Whether the handler catches the errors of its nested calls, instead of passing them on. */
  readonly catches: boolean;
  readonly ending: Ending;
  /** Whether an `RpcError` of the handler asks for a retry. */
  readonly isRetryable: boolean;
}

export const SERVICE_KINDS = ['unary', 'batched', 'serverStream', 'clientStream', 'bidiStream'] as const;
export const ACTOR_KINDS = ['actor', 'actorStream'] as const;
export type Kind = (typeof SERVICE_KINDS)[number] | (typeof ACTOR_KINDS)[number];

/**
 * `throws` is an accident, and `fails` an `RpcError`. `rejects` is an `RpcError` whose `maybeExecuted` is false;
 * `rejectsOnce` succeeds when it is retried. `hangs` waits for the signal of its call.
 */
export const ENDINGS = ['succeeds', 'throws', 'fails', 'rejects', 'rejectsOnce', 'hangs'] as const;
export type Ending = (typeof ENDINGS)[number];

/** The ways in which a handler fails without meaning to. */
export const ACCIDENT_NAMES = ['exception', 'failed upload', 'invalid input', 'invalid output', 'no worker'] as const;
export type Accident = (typeof ACCIDENT_NAMES)[number];

/** The ids in the tenants' certificates. */
export const TENANTS = ['red', 'blue'] as const;
export type CallerName = (typeof TENANTS)[number] | 'workers';

/** What a stream of replies sends. */
export const REPLIES: readonly number[] = [1, 2, 3];

export function fullName({ service, name }: MethodPlan): string {
  return `${service}.${name}`;
}

export function isUpload({ kind }: Pick<MethodPlan, 'kind'>): boolean {
  return kind === 'clientStream' || kind === 'bidiStream';
}

export function hasReplyStream({ kind }: MethodPlan): boolean {
  return kind === 'serverStream' || kind === 'bidiStream' || kind === 'actorStream';
}

export function isActor({ kind }: MethodPlan): boolean {
  return kind === 'actor' || kind === 'actorStream';
}

export function hasInvalidInput({ method, inputs }: Script): boolean {
  return method.hasSchema && inputs.some((input) => input < 0);
}

/** Only a call that hangs has a timeout that it can reach without a fault. The others have the default. */
export function timeoutMsOf({ ending }: Script): number {
  return ending === 'hangs' ? 500 : 30_000;
}

import { brandClass } from '../brand-class.js';
import { isError } from '../realms.js';
import { REASONS, type RpcReason } from './error-table.js';
import { type LoggedFailure, loggedFailureOf } from './failure-id.js';
import { FlotillaError } from './flotilla-error.js';
import { calledMethodOf, type ErrorOrigin, isInternalOrigin, originOf, setCalledMethod, setOrigin } from './origin.js';
import type { RpcCode } from './reason-row.js';

export { FlotillaError };

export interface RpcErrorOptions extends LoggedFailure {
  /** The precise cause. Its row in the error table has the defaults of `retryable` and `maybeExecuted`. */
  readonly reason?: RpcReason;
  /** Data for the caller. It must be serialisable. */
  readonly details?: unknown;
  /** Whether a retry may succeed. Default: set by the reason. */
  readonly retryable?: boolean;
  /** False only when the request was certainly not executed. Default: set by the reason. */
  readonly maybeExecuted?: boolean;
  /** How long the server asks the caller to wait before a retry. */
  readonly retryAfterMs?: number;
  readonly cause?: unknown;
  readonly attempts?: readonly FailedAttempt[] | undefined;
}

/** One failed attempt of a call. */
export interface FailedAttempt {
  /** The id of the worker; `undefined` when none was available, or the call goes to one fixed node. */
  readonly node: string | undefined;
  readonly reason: RpcReason;
  readonly message: string;
  readonly maybeExecuted: boolean;
}

/**
 * The error with which calls fail.
 *
 * `code` is one of the 16 gRPC status codes. `reason` is the precise cause, listed in the error reference. When
 * `maybeExecuted` is false, no handler has run and the call is safe to retry.
 */
export class RpcError extends Error {
  static {
    brandClass(RpcError, 'RpcError');
  }

  override readonly name = 'RpcError';
  readonly code: RpcCode;
  readonly reason: RpcReason;
  readonly details: unknown;
  readonly retryable: boolean;
  readonly maybeExecuted: boolean;
  readonly retryAfterMs: number | undefined;
  /** The failed attempts in order, at most 10, if the call had more than one. */
  declare readonly attempts?: readonly FailedAttempt[];
  /**
   * If a handler's exception was logged instead of sent: the field `failureId` of that log entry. It is random, so anyone may see it.
   * An error inherits it from an `RpcError` that is its `cause`.
   */
  declare readonly failureId?: string | undefined;
  /** The id of the node that has written that entry. After a nested call, it is the node whose handler threw. */
  declare readonly failedNode?: string | undefined;

  constructor(code: RpcCode, message: string, options: RpcErrorOptions = {}) {
    super(message, options.cause === undefined ? undefined : { cause: options.cause });
    this.code = code;
    this.reason = options.reason ?? 'APPLICATION';
    const row = REASONS[this.reason];
    this.details = options.details;
    this.retryable = options.retryable ?? row.retryable;
    this.maybeExecuted = options.maybeExecuted ?? row.maybeExecuted;
    this.retryAfterMs = options.retryAfterMs;
    if (options.attempts !== undefined) this.attempts = options.attempts;
    const logged = options.failureId === undefined && options.cause instanceof RpcError ? options.cause : options;
    Object.assign(this, loggedFailureOf(logged));
    // The options are another error, or its fields, so their `maybeExecuted` is no statement of the handler.
    if ((options as Partial<Error>).name !== undefined && this.reason === 'APPLICATION') asOperationError(this);
  }

  /** Creates an error whose code and flags come from the row of the reason in the error table. */
  static of(reason: RpcReason, message: string, options: Omit<RpcErrorOptions, 'reason'> = {}): RpcError {
    return new RpcError(REASONS[reason].code, message, { ...options, reason });
  }

  /** Returns the same error for a call that may have been executed, by an earlier attempt or by a handler that has started. @internal */
  asMaybeExecuted(): RpcError {
    return this.maybeExecuted ? this : this.copy({ maybeExecuted: true, cause: this });
  }

  /**
   * Returns a new error with the same fields, except those in `changes`. A copy of a nested call's error still describes that
   * call, unless `changes` has `maybeExecuted: false`. If a caller would not get the text of this error, it does not get that of
   * the copy either: create a new error for that.
   */
  copy(changes: RpcErrorOptions = {}, message = this.message): RpcError {
    const { reason, details, retryable, maybeExecuted, retryAfterMs, cause, attempts } = this;
    const copy = new RpcError(this.code, message, {
      attempts,
      reason,
      details,
      retryable,
      maybeExecuted,
      cause,
      ...(retryAfterMs === undefined ? {} : { retryAfterMs }),
      ...loggedFailureOf(this),
      ...changes,
    });
    if (isOperationError(this) && changes.maybeExecuted !== false) asOperationError(copy);
    setCalledMethod(copy, calledMethodOf(this));
    return setOrigin(copy, originOfCopy(this, copy));
  }

  /**
   * Converts any thrown value to an `RpcError`. An `RpcError` is returned unchanged. If a handler throws the result, it
   * counts as the exception itself, so the caller does not get its message.
   */
  static from(error: unknown): RpcError {
    if (error instanceof RpcError) return error;
    // The caller has passed a wrong option or filter, and nothing was sent.
    if (error instanceof FlotillaError) {
      return setOrigin(operationError('INPUT_INVALID', error.message, { cause: error }), 'cluster');
    }
    if (isError(error) && error.name === 'AbortError') {
      return operationError('CANCELLED_BY_CALLER', error.message, { cause: error });
    }
    return unknownError(error);
  }
}

function unknownError(thrown: unknown): RpcError {
  return asOperationError(setOrigin(new RpcError('UNKNOWN', messageOf(thrown), { cause: thrown }), 'exception'));
}

/**
 * Marks an `RpcError` as the failure of an operation that application code has requested, such as a call, a write or a save. Its
 * `maybeExecuted` describes only that operation, so a handler that passes it on does not reject its own call. Other values are
 * returned unchanged. Use {@link adoptError} if the application may have created the error.
 */
export function asOperationError<Thrown>(error: Thrown): Thrown | RpcError {
  if (!(error instanceof RpcError) || isOperationError(error)) return error;
  return Object.defineProperty(Object.isExtensible(error) ? error : error.copy(), OPERATION, { value: true });
}

/** Like `RpcError.of`, with the mark of {@link asOperationError}. */
export function operationError(
  reason: RpcReason,
  message: string,
  options?: Omit<RpcErrorOptions, 'reason'>,
): RpcError {
  return asOperationError(RpcError.of(reason, message, options));
}

/**
 * Returns the error of an operation in which application code has thrown, such as the source of an upload. A deliberate error
 * stays one. It keeps its identity, or at least its class and properties if it is frozen.
 */
export function adoptError(thrown: unknown): RpcError {
  // The operation watches its own signal, so this error comes from another one.
  if (isError(thrown) && thrown.name === 'AbortError' && !(thrown instanceof RpcError)) return unknownError(thrown);
  const error = RpcError.from(thrown);
  if (isOperationError(error)) return error;
  return asOperationError(setOrigin(Object.isExtensible(error) ? error : cloneOf(error), originOfThrown(error)));
}

function cloneOf(error: RpcError): RpcError {
  const clone = Object.assign(error.copy(), error, { stack: error.stack });
  return Object.setPrototypeOf(clone, Object.getPrototypeOf(error));
}

export function isOperationError(error: Error): boolean {
  return OPERATION in error;
}

/** A registered symbol, because a handler's client and its server may come from different copies of the package. */
const OPERATION = Symbol.for('flotilla-rpc.operation');

/** Decides the origin of an error that application code has thrown: it has either created the error, or passed it on. */
export function originOfThrown(thrown: RpcError): ErrorOrigin | undefined {
  const origin = originOf(thrown);
  const isOwn = !isOperationError(thrown);
  if (origin === 'schema' && !isOwn) return 'cluster';
  if (origin !== undefined || thrown.reason === 'APPLICATION') return origin;
  // The other reasons describe the cluster, and also reach a handler outside any operation, as through its signal.
  return isOwn && (thrown.reason === 'INPUT_INVALID' || thrown.reason === 'UNAUTHENTICATED') ? 'handler' : 'cluster';
}

/** A copy that is no longer the error of an operation still has the text of one. */
function originOfCopy(original: RpcError, copy: RpcError): ErrorOrigin | undefined {
  return isOperationError(copy) === isOperationError(original) ? originOf(original) : originOfThrown(original);
}

/** Begins the message of a schema's error. The wire protocol specifies these words, and a log omits what follows them. */
export function schemaMismatch(which: 'input' | 'output'): string {
  return `the ${which} does not match its schema`;
}

/** Returns the error with that origin. It is copied if necessary, because calls may share an error. */
export function withOrigin(error: RpcError, origin: ErrorOrigin | undefined): RpcError {
  return origin === originOf(error) ? error : setOrigin(error.copy(), origin);
}

/** Creates an error of Flotilla that has no reason of its own, and so would pass for that of a handler. */
export function clusterError(code: RpcCode, message: string, options?: RpcErrorOptions): RpcError {
  return setOrigin(new RpcError(code, message, options), 'cluster');
}

/** Whether errors with this reason are meant for the application's users, unless they are {@link isInternalError internal}. */
export function isPublicReason(reason: RpcReason): boolean {
  return reason === 'APPLICATION' || reason === 'INPUT_INVALID';
}

/** Whether the message and details must stay inside the cluster, although the reason is public. */
export function isInternalError(error: RpcError): boolean {
  return isPublicReason(error.reason) && isInternalOrigin(originOf(error));
}

/**
 * Whether the request was rejected permanently: it fails until it, a certificate, an option or a version is changed.
 * Report such an error instead of retrying.
 */
export function isPermanentRejection({ reason, retryable }: RpcError): boolean {
  return !retryable && rowOf(reason).passing === 'no';
}

/** The row of a reason in the error table. An error from a newer copy of the package may have a reason without one. */
export function rowOf(reason: RpcReason): (typeof REASONS)[RpcReason] {
  return REASONS[reason] ?? REASONS.APPLICATION;
}

/** Returns the message of any thrown value. For those of application code, see `describeThrown`. */
export function messageOf(thrown: unknown): string {
  try {
    return isError(thrown) ? thrown.message : String(thrown);
  } catch {
    return 'a value that cannot be converted to text';
  }
}

/**
 * The `FORMAT_UNSUPPORTED` error for intact data of another format.
 *
 * @param what the data, such as the path of a file
 * @param found the number of its format
 * @param known the number of the format that this version reads and writes
 * @param release the version of Flotilla that wrote the data, if it is known
 */
export function unsupportedFormat(what: string, found: number, known: number, release?: string): FlotillaError {
  const writer =
    release === undefined ? 'the version of Flotilla that wrote it' : `Flotilla ${release}, which wrote it`;
  const message = `${what} has format ${found}, but this version reads format ${known}: use ${writer}`;
  return new FlotillaError('FORMAT_UNSUPPORTED', message);
}

/**
 * Rejects with a call's error after giving it the caller's async stack trace. Resolve the call's promise with the
 * result. Errors are created where the reply arrives, far from the caller; capturing a stack when each call starts
 * would slow down all calls, whereas this affects only failed ones.
 */
export async function rejectAtCaller(error: unknown): Promise<never> {
  // V8 can trace this promise to its awaiter only after the caller's promise has adopted it.
  await undefined;
  await undefined;
  throw atCaller(error, rejectAtCaller);
}

/**
 * Gives an error the stack trace of the code that awaits the running async function or generator, and marks it as that of an
 * operation. Calls that fail together may share an error, so all but the first get a copy.
 *
 * @param from the running function, which is omitted from the trace
 */
export function atCaller(error: unknown, from: (...args: never[]) => unknown): unknown {
  if (!(error instanceof RpcError)) return error;
  const writable = Object.isExtensible(error) ? error : cloneOf(error);
  const own = traced.has(writable) ? writable.copy() : writable;
  traced.add(own);
  Error.captureStackTrace(own, from);
  return asOperationError(own);
}

const traced = new WeakSet<RpcError>();

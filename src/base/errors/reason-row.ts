/** The gRPC status codes without OK, in their numeric order. The number on the wire is the index plus 1. */
export const RPC_CODES = [
  'CANCELLED',
  'UNKNOWN',
  'INVALID_ARGUMENT',
  'DEADLINE_EXCEEDED',
  'NOT_FOUND',
  'ALREADY_EXISTS',
  'PERMISSION_DENIED',
  'RESOURCE_EXHAUSTED',
  'FAILED_PRECONDITION',
  'ABORTED',
  'OUT_OF_RANGE',
  'UNIMPLEMENTED',
  'INTERNAL',
  'UNAVAILABLE',
  'DATA_LOSS',
  'UNAUTHENTICATED',
] as const;

export type RpcCode = (typeof RPC_CODES)[number];

/**
 * How far the request of a failed call came:
 *
 * - `no`: it was not sent
 * - `unknown`: the error does not tell, because no answer came or because either side may have made it
 * - `atNode`: the peer refused it before a handler ran
 * - `atHandler`: the peer's handler answered
 */
export type Arrival = 'no' | 'unknown' | 'atNode' | 'atHandler';

/** The properties of an error reason. Code decides about retries by them, and the book's page of errors shows them. */
export interface ReasonRow {
  /** The gRPC code that an `RpcError` of this reason carries. */
  readonly code: RpcCode;
  /** Whether a later attempt may succeed. When `passing` is `no`, somebody has to act first. */
  readonly retryable: boolean;
  /** Whether the request may have been executed. False is certain. */
  readonly maybeExecuted: boolean;
  readonly arrived: Arrival;
  /** Whether the node that was called may be broken, so that other calls to it are likely to fail too. */
  readonly againstPeer: boolean;
  /**
   * Whether the cause ends by itself, usually within seconds. `no`: the same request fails until somebody changes the
   * request, a certificate, an option or a version, or frees space.
   */
  readonly passing: 'yes' | 'unknown' | 'no';
  readonly meaning: string;
  readonly remedy: string;
}

const REJECTION = { maybeExecuted: false, arrived: 'atHandler', againstPeer: false } as const;
/** The columns of a request that a healthy peer's handler has rejected without executing it, for a cause that ends soon. */
export const TRANSIENT_REJECTION = { ...REJECTION, retryable: true, passing: 'yes' } as const;
/** The same for a cause that remains until somebody acts. */
export const FINAL_REJECTION = { ...REJECTION, retryable: false, passing: 'no' } as const;

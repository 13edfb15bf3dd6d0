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

/** Codes that mean a failure of the server. The others are mistakes or decisions of the caller, as in the conventions for gRPC. */
export const SERVER_FAULTS: ReadonlySet<RpcCode> = new Set<RpcCode>([
  'UNKNOWN',
  'DEADLINE_EXCEEDED',
  'UNIMPLEMENTED',
  'INTERNAL',
  'UNAVAILABLE',
  'DATA_LOSS',
]);

/**
 * How far the request of a failed call got:
 *
 * - `no`: it was not sent
 * - `unknown`: no reply arrived, or either side can raise this error
 * - `atNode`: the peer rejected it before a handler ran
 * - `atHandler`: the peer's handler replied
 */
export type RequestProgress = 'no' | 'unknown' | 'atNode' | 'atHandler';

/** The properties of an error reason. They drive retry decisions and appear in the error reference. */
export interface ReasonRow {
  /** The gRPC code that an `RpcError` of this reason carries. */
  readonly code: RpcCode;
  /** Whether a later attempt may succeed. When `passing` is `no`, the cause must be fixed first. */
  readonly retryable: boolean;
  /** Whether the request may have been executed. If false, it certainly was not. */
  readonly maybeExecuted: boolean;
  readonly arrived: RequestProgress;
  /** Whether the node that was called may be broken, so that other calls to it are likely to fail too. */
  readonly againstPeer: boolean;
  /**
   * Whether the cause is transient, usually lasting seconds. With `no`, the request fails until it, a certificate, an
   * option or a version is changed, or space is freed.
   */
  readonly passing: 'yes' | 'unknown' | 'no';
  readonly meaning: string;
  readonly remedy: string;
}

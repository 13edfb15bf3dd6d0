/** The status codes of gRPC that etcd uses. */
export const STATUS = {
  ok: 0,
  cancelled: 1,
  unknown: 2,
  invalidArgument: 3,
  deadlineExceeded: 4,
  notFound: 5,
  alreadyExists: 6,
  permissionDenied: 7,
  resourceExhausted: 8,
  failedPrecondition: 9,
  outOfRange: 11,
  unimplemented: 12,
  internal: 13,
  unavailable: 14,
  dataLoss: 15,
  unauthenticated: 16,
} as const;

/** The error of a failed call. etcd clients compare its text. */
export class GrpcError extends Error {
  readonly status: number;

  constructor(status: number, message: string, options?: ErrorOptions) {
    super(message, options);
    this.status = status;
  }
}

/** Shared by all calls, because creating an error costs more than starting a call. */
export const CANCELLED = new GrpcError(STATUS.cancelled, 'the client has cancelled the call');
export const TOO_MANY = new GrpcError(STATUS.resourceExhausted, 'etcdserver: too many requests');

import { RpcError, type RpcReason } from '../base/index.js';
import { GrpcError, STATUS } from './grpc/status.js';

/**
 * etcd's errors and their texts, which its clients compare (`api/v3rpc/rpctypes/error.go` of etcd, Copyright The etcd Authors,
 * licensed under the Apache License 2.0).
 */
const ERRORS = {
  emptyKey: [STATUS.invalidArgument, 'key is not provided'],
  keyNotFound: [STATUS.invalidArgument, 'key not found'],
  valueProvided: [STATUS.invalidArgument, 'value is provided'],
  leaseProvided: [STATUS.invalidArgument, 'lease is provided'],
  tooManyOps: [STATUS.invalidArgument, 'too many operations in txn request'],
  duplicateKey: [STATUS.invalidArgument, 'duplicate key given in txn request'],
  invalidSortOption: [STATUS.invalidArgument, 'invalid sort option'],
  compacted: [STATUS.outOfRange, 'mvcc: required revision has been compacted'],
  futureRevision: [STATUS.outOfRange, 'mvcc: required revision is a future revision'],
  noSpace: [STATUS.resourceExhausted, 'mvcc: database space exceeded'],
  leaseNotFound: [STATUS.notFound, 'requested lease not found'],
  leaseExists: [STATUS.failedPrecondition, 'lease already exists'],
  leaseTtlTooLarge: [STATUS.outOfRange, 'too large lease TTL'],
  memberNotFound: [STATUS.notFound, 'member not found'],
  memberExists: [STATUS.failedPrecondition, 'member ID already exist'],
  memberNotLearner: [STATUS.failedPrecondition, 'can only promote a learner member'],
  memberBadUrls: [STATUS.invalidArgument, 'given member URLs are invalid'],
  badLeaderTransferee: [STATUS.failedPrecondition, 'bad leader transferee'],
  requestTooLarge: [STATUS.invalidArgument, 'request is too large'],
  tooManyRequests: [STATUS.resourceExhausted, 'too many requests'],
  permissionDenied: [STATUS.permissionDenied, 'permission denied'],
  userNotFound: [STATUS.failedPrecondition, 'user name not found'],
  roleNotFound: [STATUS.failedPrecondition, 'role name not found'],
  rootUserMissing: [STATUS.failedPrecondition, 'root user does not exist'],
  rootRoleMissing: [STATUS.failedPrecondition, 'root user does not have root role'],
  userExists: [STATUS.failedPrecondition, 'user name already exists'],
  userEmpty: [STATUS.invalidArgument, 'user name is empty'],
  roleExists: [STATUS.failedPrecondition, 'role name already exists'],
  roleEmpty: [STATUS.invalidArgument, 'role name is empty'],
  authFailed: [STATUS.invalidArgument, 'authentication failed, invalid user ID or password'],
  permissionNotGiven: [STATUS.invalidArgument, 'permission not given'],
  roleNotGranted: [STATUS.failedPrecondition, 'role is not granted to the user'],
  permissionNotGranted: [STATUS.failedPrecondition, 'permission is not granted to the role'],
  invalidToken: [STATUS.unauthenticated, 'invalid auth token'],
  invalidAuthManagement: [STATUS.invalidArgument, 'invalid auth management'],
  authNotEnabled: [STATUS.failedPrecondition, 'authentication is not enabled'],
  notCapable: [STATUS.failedPrecondition, 'not capable'],
  noLeader: [STATUS.unavailable, 'no leader'],
  notLeader: [STATUS.failedPrecondition, 'not leader'],
  stopped: [STATUS.unavailable, 'server stopped'],
  timeout: [STATUS.unavailable, 'request timed out'],
} as const;

export type EtcdReason = keyof typeof ERRORS;

/** Returns the same object each time if there is no cause: creating an error costs more than rejecting the call. */
export function etcdError(reason: EtcdReason, options?: ErrorOptions): GrpcError {
  const [status, text] = ERRORS[reason];
  if (options !== undefined) return new GrpcError(status, `etcdserver: ${text}`, options);
  return plainErrors.getOrInsertComputed(reason, () => new GrpcError(status, `etcdserver: ${text}`));
}

const plainErrors = new Map<EtcdReason, GrpcError>();

export function isEtcdError(thrown: unknown, reason: EtcdReason): thrown is GrpcError {
  return thrown instanceof GrpcError && thrown.message === `etcdserver: ${ERRORS[reason][1]}`;
}

/**
 * Maps a Flotilla error to an etcd error.
 *
 * @param invalid what `KV_INVALID` means in this case
 */
export function etcdErrorOf(thrown: unknown, invalid?: EtcdReason): GrpcError {
  if (thrown instanceof GrpcError) return thrown;
  const cause = RpcError.from(thrown);
  const { reason, message } = cause;
  const known = reason === 'KV_INVALID' ? invalid : BY_REASON[reason];
  return known === undefined ? new GrpcError(STATUS.unknown, `flotilla: ${message}`) : etcdError(known, { cause });
}

/** Reasons that are missing here have no counterpart in etcd. Their own text is sent. */
const BY_REASON: Partial<Record<RpcReason, EtcdReason>> = {
  KV_COMPACTED: 'compacted',
  KV_REVISION_FUTURE: 'futureRevision',
  KV_LEASE_UNKNOWN: 'leaseNotFound',
  KV_LEASE_EXISTS: 'leaseExists',
  KV_KEY_UNKNOWN: 'keyNotFound',
  KV_NOT_CAPABLE: 'notCapable',
  KV_FULL: 'noSpace',
  DISK_FULL: 'noSpace',
  KV_TOO_LARGE: 'requestTooLarge',
  KV_RESERVED: 'permissionDenied',
  FORBIDDEN: 'permissionDenied',
  NO_LEADER: 'noLeader',
  PROPOSAL_LOST: 'timeout',
  PROPOSAL_UNKNOWN: 'timeout',
  DEADLINE: 'timeout',
  // From the link over which a follower forwards a write.
  CONNECT_FAILED: 'timeout',
  CONNECTION_LOST: 'timeout',
  NOT_CONNECTED: 'timeout',
  DRAINING: 'timeout',
  STARTING: 'timeout',
  CALLS_EXHAUSTED: 'tooManyRequests',
  STREAM_LIMIT: 'tooManyRequests',
  PROPOSALS_FULL: 'tooManyRequests',
  OVERLOADED: 'tooManyRequests',
  CLOSED: 'stopped',
};

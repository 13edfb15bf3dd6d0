import { isEtcdError } from './errors.js';
import { GrpcError, STATUS, TOO_MANY } from './grpc/status.js';

/**
 * Returns a transient error in the form in which etcd's Go client (`go.etcd.io/etcd/client/v3`) retries the call, and other errors
 * unchanged. That client replaces an error whose text it knows by one without a status, which it then treats as final. So these
 * forms avoid etcd's texts.
 *
 * Writes keep etcd's errors. The client retries none of them, and applications take `UNAVAILABLE` for an unknown outcome.
 *
 * @param path such as `/etcdserverpb.KV/Put`
 * @param needsLeader whether the caller has asked to fail without a leader
 */
export function retryableForm(error: GrpcError, path: string, needsLeader: boolean): GrpcError {
  const { status, message } = error;
  if (message === TOO_MANY.message) {
    if (path === LOGIN) return LOGIN_LATER;
    return REOPENED.has(path) || REPEATED.has(path) ? OVERLOADED : error;
  }
  if (status !== STATUS.unavailable || !(path === LOGIN || REOPENED.has(path))) return error;
  if (needsLeader && isEtcdError(error, 'noLeader')) return error;
  return new GrpcError(status, message.replace(/^etcdserver:/, 'flotilla:'));
}

/** The client logs in before it opens any stream, and gives the stream up if that fails with a final error. */
const LOGIN = '/etcdserverpb.Auth/Authenticate';
/** The streams that it reopens after `UNAVAILABLE` (`isHaltErr`). A watch ends for good at etcd's "no leader". */
const REOPENED: ReadonlySet<string> = new Set(['/etcdserverpb.Watch/Watch', '/etcdserverpb.Lease/LeaseKeepAlive']);
/** The calls that it repeats after `UNAVAILABLE` (`withRepeatablePolicy`). */
const REPEATED: ReadonlySet<string> = new Set([
  '/etcdserverpb.KV/Range',
  ...['Grant', 'Revoke', 'TimeToLive', 'Leases'].map((name) => `/etcdserverpb.Lease/Lease${name}`),
  '/etcdserverpb.Cluster/MemberList',
  ...['Alarm', 'Status', 'Hash', 'HashKV', 'Snapshot', 'MoveLeader'].map((name) => `/etcdserverpb.Maintenance/${name}`),
  ...['UserGet', 'UserList', 'RoleGet', 'RoleList'].map((name) => `/etcdserverpb.Auth/${name}`),
]);
const OVERLOADED = new GrpcError(STATUS.unavailable, 'flotilla: too many requests');
/** Only with this text does it also repeat the login of a new client, and one that replaces a token (`isSafeRetryMutableRPC`). */
const LOGIN_LATER = new GrpcError(STATUS.unavailable, 'there is no connection available');

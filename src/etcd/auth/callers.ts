import { etcdUserId } from '../../access/index.js';
import type { NodeId, NodeRole, PeerIdentity, SocketAddress } from '../../base/index.js';
import type { MetadataUser } from '../../metadata/index.js';
import { type AccessPolicy, CallingPeer } from '../../rpc/index.js';
import { ANONYMOUS_ID, type EtcdContext, type EtcdHost } from '../context.js';
import { etcdError } from '../errors.js';
import type { GrpcError } from '../grpc/status.js';
import type { RejectionLog } from '../rejections.js';
import { isCurrent, type Login, Tokens } from './tokens.js';

/** The headers of a request, by their names in lower case. */
export type RequestHeaders = Pick<ReadonlyMap<string, string>, 'get'>;

/** Authenticates calls and admits or rejects them. Authorization is left to the access rules. */
export class Callers {
  readonly tokens: Tokens;
  private readonly context: EtcdContext;
  private readonly access: AccessPolicy;
  private readonly rejections: RejectionLog;
  /** By connection. Most clients send the same token with every call. */
  private readonly lastLogins = new WeakMap<EtcdCaller, EtcdCaller>();

  constructor(context: EtcdContext, access: AccessPolicy, rejections: RejectionLog) {
    this.context = context;
    this.access = access;
    this.rejections = rejections;
    this.tokens = new Tokens(context.host);
  }

  /** The caller for all requests of a connection that have no token. */
  ofConnection(identity: PeerIdentity, remote: SocketAddress): EtcdCaller {
    return new EtcdCaller(this.context.host, new CallingPeer(identity, this.access), remote, undefined);
  }

  /** As in etcd, a token takes precedence over the certificate, and is ignored while authentication is disabled. */
  ofRequest(connection: EtcdCaller, headers: RequestHeaders): EtcdCaller {
    const token = headers.get('token') ?? headers.get('authorization')?.replace(/^Bearer /, '');
    if (token === undefined) return connection;
    const { host } = this.context;
    if (!host.accounts().isEnabled && !this.tokens.isAhead(token)) return connection;
    const login = this.tokens.use(token);
    const last = this.lastLogins.get(connection);
    if (login !== undefined && last?.login === login) return last;
    const caller = new EtcdCaller(host, connection.certified, connection.remote, token);
    caller.logIn(login, this.access);
    if (login !== undefined) this.lastLogins.set(connection, caller);
    return caller;
  }

  /** The user that has last sent a valid token over a connection, or else the connection's own. */
  lastOf(connection: EtcdCaller): EtcdCaller {
    const last = this.context.host.accounts().isEnabled ? this.lastLogins.get(connection) : undefined;
    return last ?? connection;
  }

  /**
   * Returns a promise if the call has to wait: this director has not caught up since its start, or the token comes from one that is ahead.
   *
   * @param path such as `/etcdserverpb.KV/Put`
   * @throws GrpcError, or rejects with one, when the caller has no valid credentials
   */
  admit(caller: EtcdCaller, path: string): Promise<void> | undefined {
    const { token } = caller;
    const isAhead = token !== undefined && caller.login === undefined && this.tokens.isAhead(token);
    if ((isAhead || !this.context.hasCaughtUp) && !PUBLIC.has(path)) {
      return this.context.barrier(CATCH_UP_MS).then(() => {
        if (isAhead) caller.logIn(this.tokens.use(token), this.access);
        this.check(caller, path);
      });
    }
    this.check(caller, path);
    return undefined;
  }

  /** Logs why a caller was rejected. */
  reject(caller: MetadataUser, cause: string): void {
    if (caller instanceof EtcdCaller) this.rejections.add(caller.remote, cause);
  }

  private check(caller: EtcdCaller, path: string): void {
    const { rejection } = caller;
    if (rejection === undefined || PUBLIC.has(path)) return;
    this.reject(caller, caller.token === undefined ? NO_CREDENTIALS : 'its token is invalid or has expired');
    // Clients expect each watch to be cancelled with the reason, and their stream to stay open.
    if (path !== '/etcdserverpb.Watch/Watch') throw rejection;
  }
}

/** A client with the credentials of a request. Its permissions follow each change of rules, users and roles, also within a stream. */
export class EtcdCaller implements MetadataUser {
  /** The identity of the connection. */
  readonly certified: CallingPeer;
  readonly remote: SocketAddress;
  readonly token: string | undefined;
  login: Login | undefined;
  private readonly host: Pick<EtcdHost, 'accounts'>;
  private loggedIn: CallingPeer | undefined;

  constructor(
    host: Pick<EtcdHost, 'accounts'>,
    certified: CallingPeer,
    remote: SocketAddress,
    token: string | undefined,
  ) {
    this.host = host;
    this.certified = certified;
    this.remote = remote;
    this.token = token;
  }

  /** The identity whose rule applies. */
  get peer(): CallingPeer {
    return this.loggedIn !== undefined && this.host.accounts().isEnabled ? this.loggedIn : this.certified;
  }

  get role(): NodeRole {
    return this.peer.role;
  }

  get id(): NodeId {
    return this.peer.id;
  }

  /** Whether it has presented a certificate or a valid token. */
  get hasCredentials(): boolean {
    return (
      this.certified.fingerprint !== '' || (this.login !== undefined && isCurrent(this.login, this.host.accounts()))
    );
  }

  /** The error if authentication is enabled, and the credentials are missing or not valid. */
  get rejection(): GrpcError | undefined {
    const accounts = this.host.accounts();
    if (!accounts.isEnabled) return undefined;
    if (this.token === undefined) return this.certified.id === ANONYMOUS_ID ? etcdError('userEmpty') : undefined;
    return this.login !== undefined && isCurrent(this.login, accounts) ? undefined : etcdError('invalidToken');
  }

  may(permission: string): boolean {
    return this.rejection === undefined && this.peer.may(permission);
  }

  /** @throws GrpcError as {@link rejection}; RpcError `FORBIDDEN` */
  demand(permission: string): void {
    const { rejection } = this;
    if (rejection !== undefined) throw rejection;
    this.peer.demand(permission);
  }

  /** Returns a caller that keeps the current identity, for the audit log. */
  pinned(): EtcdCaller {
    return new EtcdCaller(this.host, this.peer, this.remote, undefined);
  }

  /** @param login `undefined` if the token is not valid */
  logIn(login: Login | undefined, access: AccessPolicy): void {
    const { notAfterMs, fingerprint } = this.certified;
    this.login = login;
    this.loggedIn =
      login && new CallingPeer({ role: 'client', id: etcdUserId(login.name), notAfterMs, fingerprint }, access);
  }
}

/** The identity of clients without a certificate. Access rules may name it. */
export const ANONYMOUS: PeerIdentity = {
  role: 'client',
  id: ANONYMOUS_ID,
  notAfterMs: Number.POSITIVE_INFINITY,
  fingerprint: '',
};
/** The calls that need no credentials. */
const PUBLIC: ReadonlySet<string> = new Set([
  '/etcdserverpb.Auth/Authenticate',
  '/etcdserverpb.Auth/AuthStatus',
  '/grpc.health.v1.Health/Check',
  '/grpc.health.v1.Health/Watch',
]);
const NO_CREDENTIALS =
  'authentication is enabled, and the client sent neither a token nor a certificate that names a user';
const CATCH_UP_MS = 5_000;

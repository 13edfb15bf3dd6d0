import {
  type NodeId,
  type NodeRole,
  operationError,
  type PeerIdentity,
  RpcError,
  type SocketAddress,
} from '../base/index.js';

/** Decides what the peers of a server may do. */
export interface AccessPolicy {
  /** Incremented when a peer may have gained or lost a permission, which invalidates cached decisions. */
  readonly version: number;
  /** Set while the rules are too old to admit any call, with the reason. @internal */
  readonly expired?: string | undefined;
  /** `undefined` while the rules are not known yet. */
  may(peer: PeerIdentity, permission: string): boolean | undefined;
  /** Whether a certificate is on the cluster's deny list. @internal */
  isDenied?(fingerprint: string): boolean;
  /** Calls `listener` after each change of `version`. Returns a function that removes it. */
  onChange?(listener: () => void): () => void;
  /** Called for each call that was answered with `FORBIDDEN`. It must not throw. */
  onForbidden?(call: ForbiddenCall): void;
}

/** A call that was rejected for lack of a permission. */
export interface ForbiddenCall {
  readonly peer: PeerIdentity;
  readonly remote: SocketAddress;
  readonly method: string;
  readonly error: RpcError;
}

/** The node that makes a call, as handlers see it. */
export interface CallPeer extends PeerIdentity {
  /**
   * Whether the cluster's rules grant the peer a permission, such as `administer` or `write:config/a`. Any other string
   * is a custom permission, which `flotilla access set` can grant. A server without a cluster has no rules, and grants
   * all permissions.
   */
  may(permission: string): boolean;
  /**
   * Like {@link may}, but throws.
   *
   * @throws RpcError `FORBIDDEN`; `details.right` names the missing permission
   */
  demand(permission: string): void;
}

/** The peer of one connection. It caches its permissions, so that a call costs one lookup. */
export class CallingPeer implements CallPeer {
  readonly id: NodeId;
  readonly role: NodeRole;
  readonly organizations: readonly string[];
  readonly notAfterMs: number;
  readonly fingerprint: string;
  private readonly policy: AccessPolicy;
  readonly #identity: PeerIdentity;
  private version = -1;
  private readonly cache = new Map<string, boolean>();

  constructor(identity: PeerIdentity, policy: AccessPolicy) {
    const { id, role, organizations = [], notAfterMs, fingerprint } = identity;
    this.#identity = identity;
    this.id = id;
    this.role = role;
    this.organizations = organizations;
    this.notAfterMs = notAfterMs;
    this.fingerprint = fingerprint;
    this.policy = policy;
  }

  /** The transport's own object for a peer, by which it finds the certificate chain. @internal */
  static identityOf(peer: PeerIdentity): PeerIdentity {
    return #identity in peer ? peer.#identity : peer;
  }

  may(permission: string): boolean {
    const { policy, cache } = this;
    if (this.version !== policy.version || cache.size >= CACHE_ENTRIES_MAX) {
      cache.clear();
      this.version = policy.version;
    }
    const before = cache.get(permission);
    if (before !== undefined) return before;
    const answer = policy.may(this, permission) ?? false;
    if (permission.length <= CACHED_LENGTH_MAX) cache.set(permission, answer);
    return answer;
  }

  demand(permission: string): void {
    if (!this.may(permission)) throw forbidden(this, permission);
  }
}

/** The error for a peer that lacks a permission. It names the command that grants it. */
export function forbidden({ role, id }: Pick<PeerIdentity, 'role' | 'id'>, permission: string): RpcError {
  // A metadata method is checked before its keys are known. The caller knows them: see `withRequiredPermissions`.
  const wanted = ['read', 'write', 'watch'].includes(permission) ? `${permission}:KEY` : permission;
  const message = `${role} ${id} has no right ${JSON.stringify(permission)}; ${grantHint(role, id, [wanted])}`;
  return RpcError.of('FORBIDDEN', message, { details: { right: permission } });
}

/**
 * Makes a `FORBIDDEN` error name all permissions that an operation needs, so that one command grants them. Returns
 * other errors unchanged.
 */
export function withRequiredPermissions<Thrown>(
  error: Thrown,
  permissions: () => readonly string[],
): Thrown | RpcError {
  if (!(error instanceof RpcError) || error.reason !== 'FORBIDDEN') return error;
  const [start, role = '', id = ''] =
    /^(client|worker) (\S+) has no right "(?:[^"\\]|\\.)*"; /.exec(error.message) ?? [];
  const needed = [...new Set(permissions())].filter((permission) => permission.includes(':'));
  if (start === undefined || needed.length === 0) return error;
  const { details, maybeExecuted } = error;
  return operationError('FORBIDDEN', start + grantHint(role, id, needed), { details, maybeExecuted });
}

function grantHint(role: string, id: string, permissions: readonly string[]): string {
  const quoted = permissions.map((permission) => `'${permission.replaceAll("'", `'\\''`)}'`).join(' ');
  const all = role === 'worker' ? ' (worker:* names all workers)' : '';
  return `an operator can run \`flotilla access grant ${role}:${id} ${quoted}\`${all}`;
}

/** The policy of a server that belongs to no cluster. */
export const ALLOW_ALL: AccessPolicy = { version: 0, may: () => true };

/** The cache is cleared at this size, so that a peer cannot exhaust memory. */
const CACHE_ENTRIES_MAX = 1_000;
/** A permission can name a key of 4 KiB, and a certificate can have 1,000 connections. */
const CACHED_LENGTH_MAX = 64;

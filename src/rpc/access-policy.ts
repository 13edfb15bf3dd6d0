import { type NodeId, type NodeRole, type PeerIdentity, RpcError, type SocketAddress } from '../base/index.js';

/** Decides what the peers of a server may do. */
export interface AccessPolicy {
  /** Rises when a peer may have got or lost a right, so that remembered answers can be dropped. */
  readonly version: number;
  /** `undefined` while the rules are not known yet. */
  may(peer: PeerIdentity, right: string): boolean | undefined;
  /** Calls `listener` after each rise of `version`. Returns a function that stops that. */
  onChange?(listener: () => void): () => void;
  /** Called for each call that was answered with `FORBIDDEN`. It must not throw. */
  onForbidden?(call: ForbiddenCall): void;
}

/** A call that was refused for want of a right. */
export interface ForbiddenCall {
  readonly peer: PeerIdentity;
  readonly remote: SocketAddress;
  readonly method: string;
  readonly error: RpcError;
}

/** The node that makes a call, as handlers see it. */
export interface CallPeer extends PeerIdentity {
  /**
   * Whether the rules of the cluster give the peer a right, such as `administer` or `write:config/a`. Any other text is a
   * right of your own, which `flotilla access set` can give. A server without a cluster has no rules, and gives all rights.
   */
  may(right: string): boolean;
  /** Like {@link may}, but throws. @throws RpcError `FORBIDDEN`; `details.right` names the missing right */
  demand(right: string): void;
}

/** The peer of one connection. It remembers which rights it has, so that a call costs one lookup. */
export class CallingPeer implements CallPeer {
  readonly id: NodeId;
  readonly role: NodeRole;
  readonly organizations: readonly string[];
  readonly notAfterMs: number;
  readonly fingerprint: string;
  private readonly policy: AccessPolicy;
  private version = -1;
  private readonly known = new Map<string, boolean>();

  constructor({ id, role, organizations = [], notAfterMs, fingerprint }: PeerIdentity, policy: AccessPolicy) {
    this.id = id;
    this.role = role;
    this.organizations = organizations;
    this.notAfterMs = notAfterMs;
    this.fingerprint = fingerprint;
    this.policy = policy;
  }

  may(right: string): boolean {
    const { policy, known } = this;
    if (this.version !== policy.version || known.size >= KNOWN_MAX) {
      known.clear();
      this.version = policy.version;
    }
    const before = known.get(right);
    if (before !== undefined) return before;
    const answer = policy.may(this, right) ?? false;
    if (right.length <= KNOWN_LENGTH_MAX) known.set(right, answer);
    return answer;
  }

  demand(right: string): void {
    if (!this.may(right)) throw forbidden(this, right);
  }
}

/** The error for a peer that lacks a permission. It names the command that adds it. */
export function forbidden({ role, id }: Pick<PeerIdentity, 'role' | 'id'>, right: string): RpcError {
  // A method of the metadata is checked before its keys are known. The caller knows them: see `withNeededRights`.
  const wanted = ['read', 'write', 'watch'].includes(right) ? `${right}:KEY` : right;
  const message = `${role} ${id} has no right ${JSON.stringify(right)}; ${grantHint(role, id, [wanted])}`;
  return RpcError.of('FORBIDDEN', message, { details: { right } });
}

/** Makes a `FORBIDDEN` error name all permissions that an operation needs, so that one command helps. Returns others unchanged. */
export function withNeededRights<Thrown>(error: Thrown, rights: () => readonly string[]): Thrown | RpcError {
  if (!(error instanceof RpcError) || error.reason !== 'FORBIDDEN') return error;
  const [start, role = '', id = ''] =
    /^(client|worker) (\S+) has no right "(?:[^"\\]|\\.)*"; /.exec(error.message) ?? [];
  const needed = [...new Set(rights())].filter((right) => right.includes(':'));
  if (start === undefined || needed.length === 0) return error;
  const { details, maybeExecuted } = error;
  return RpcError.of('FORBIDDEN', start + grantHint(role, id, needed), { details, maybeExecuted });
}

function grantHint(role: string, id: string, rights: readonly string[]): string {
  const quoted = rights.map((right) => `'${right.replaceAll("'", `'\\''`)}'`).join(' ');
  const all = role === 'worker' ? ' (worker:* names all workers)' : '';
  return `an operator can run \`flotilla access grant ${role}:${id} ${quoted}\`${all}`;
}

/** The policy of a server that belongs to no cluster. */
export const ALL_RIGHTS: AccessPolicy = { version: 0, may: () => true };

/** Beyond this number of different questions the answers are forgotten, so that a peer cannot fill the memory. */
const KNOWN_MAX = 1_000;
/** A right can name a key of 4 KiB, and a certificate can have a thousand connections. */
const KNOWN_LENGTH_MAX = 64;

import type { Brand } from './brand.js';
import { FlotillaError } from './errors/flotilla-error.js';

/** The name of one node (one process with one certificate): 1-64 characters of `A-Z a-z 0-9 . _ -`. */
export type NodeId = Brand<string, 'NodeId'>;

/** The role that a certificate gives to its holder. */
export type NodeRole = 'director' | 'worker' | 'client';

export const NODE_ROLES: readonly NodeRole[] = ['director', 'worker', 'client'];

/** The node at the other end of a connection, according to its certificate. The TLS handshake and the hello check it. */
export interface PeerIdentity {
  readonly id: NodeId;
  readonly role: NodeRole;
  /** The organizations (O) in the subject of the certificate, if it has any. Access rules can name them. */
  readonly organizations?: readonly string[];
  /** End of the certificate's validity, milliseconds since the epoch. Live connections are closed when it passes. */
  readonly notAfterMs: number;
  /** SHA-256 of the DER certificate, lower-case hex without colons. Deny lists contain it. */
  readonly fingerprint: string;
  /** SHA-256 of the DER public key (SubjectPublicKeyInfo), in the same form. On a deny list, it revokes all certificates of the key. */
  readonly keyFingerprint?: string | undefined;
  /** Fingerprints of other certificates of this key, such as those that this one renews. */
  readonly relatedFingerprints?: readonly string[] | undefined;
}

const NODE_ID = /^[A-Za-z0-9][A-Za-z0-9._-]{0,63}$/;

export function isNodeId(value: unknown): value is NodeId {
  return typeof value === 'string' && NODE_ID.test(value);
}

/** @throws FlotillaError `ID_INVALID` */
export function nodeId(value: string): NodeId {
  if (!NODE_ID.test(value)) {
    throw new FlotillaError(
      'ID_INVALID',
      `node id ${JSON.stringify(value)} is not 1-64 characters of A-Z a-z 0-9 . _ - starting with a letter or digit`,
    );
  }
  return value as NodeId;
}

/** @throws FlotillaError `ID_INVALID` */
export function nodeRole(value: string): NodeRole {
  const role = NODE_ROLES.find((known) => known === value);
  if (role === undefined) {
    throw new FlotillaError('ID_INVALID', `role ${JSON.stringify(value)} is not one of ${NODE_ROLES.join(', ')}`);
  }
  return role;
}

/**
 * Whether the holder of a certificate may use the id `claimed`. Workers can share a certificate: each adds a suffix to
 * its id, so that the certificate of `thumbs` is valid for `thumbs` and `thumbs-7c9f`. Every other node has the id of
 * its certificate.
 */
export function certifies({ role, id }: Pick<PeerIdentity, 'role' | 'id'>, claimed: string): boolean {
  return id === claimed || (role === 'worker' && claimed.startsWith(`${id}-`));
}

/** The URI subject alternative name that carries a node's identity: `flotilla://worker/w1`. */
export function identityUri(role: NodeRole, id: NodeId): string {
  return `flotilla://${role}/${id}`;
}

/** Reads what {@link identityUri} returns. Returns `undefined` when the URI contains no identity. */
export function parseIdentityUri(uri: string): { role: NodeRole; id: NodeId } | undefined {
  const [, name, id] = /^flotilla:\/\/([a-z]+)\/(.+)$/.exec(uri) ?? [];
  const role = NODE_ROLES.find((candidate) => candidate === name);
  return role !== undefined && isNodeId(id) ? { role, id } : undefined;
}

/**
 * Reads the organizations (O) in a subject as Node.js writes it: `O=shop\nCN=anna`, with escapes as in RFC 2253. Do not use
 * `toLegacyObject()` for this: when it runs before `node:tls` is loaded, that module has no `createSecureContext`.
 *
 * @param subject `undefined` when it is empty
 */
export function organizationsIn(subject: string | undefined): string[] {
  const names = (subject ?? '').split(/\n| \+ /).filter((name) => name.startsWith('O='));
  return names.map((name) =>
    name
      .slice('O='.length)
      .replace(/\\(?:([0-9A-F]{2})|(.))/g, (_, code?: string, sign = '') =>
        code === undefined ? sign : String.fromCharCode(Number.parseInt(code, 16)),
      ),
  );
}

/**
 * Returns the DNS name that a TLS client asks for (SNI) and verifies when it connects to a node of this role. A worker's
 * certificate does not contain the name of directors, so a stolen worker key cannot impersonate a director.
 */
export function serverNameOf(role: NodeRole): string {
  return `${role}.flotilla.internal`;
}

import { X509Certificate } from 'node:crypto';
import {
  certifies,
  Listeners,
  messageOf,
  type NodeId,
  type NodeRole,
  organizationsIn,
  type PeerIdentity,
  parseIdentityUri,
} from '../../base/index.js';
import { type Fingerprints, isListed, readFingerprints } from '../../certs/index.js';
import { type CertificatePurpose, PeerChain } from './certificate-chain.js';

/** The fields of a certificate that this node uses. */
export interface CertificateFields {
  readonly identity: PeerIdentity;
  readonly notBeforeMs: number;
}

/** The result of a check: the peer's identity, or a one-line reason for the rejection. */
export type PeerCheck =
  { readonly accepted: true; readonly identity: PeerIdentity } | { readonly accepted: false; readonly why: string };

/** The role and id that a certificate must have, where set. */
export interface PeerExpectation {
  readonly role?: NodeRole | undefined;
  readonly id?: NodeId | undefined;
}

/** What peer certificates are verified against. */
export interface PeerTrust {
  /** The trusted CAs. The array is replaced, never mutated. */
  readonly authorities: readonly X509Certificate[];
  /** The fingerprints of denied certificates and keys. */
  readonly denied: ReadonlySet<string>;
}

/**
 * Verifies peer certificates after the TLS handshake: identity, role, validity period, the deny list, and the chain up
 * to a CA. The chain must be verified here because a resumed handshake skips it.
 *
 * Results are cached for the 512 most recently used chains, so that a known peer costs no signature check.
 */
export class PeerCertificates {
  /** Receives each certificate whose chain is trusted, even if it is denied. */
  readonly onVerified = new Listeners<[PeerIdentity]>();
  private readonly known = new Map<string, CertificateFields>();
  private readonly knownMax = 512;

  /** @param chain the peer's own certificate, followed by its intermediates, in DER */
  check(
    chain: readonly Uint8Array[],
    purpose: CertificatePurpose,
    expected: PeerExpectation,
    trust: PeerTrust,
    wallMs: number,
  ): PeerCheck {
    const [leaf] = chain;
    if (leaf === undefined) return reject('the peer presented no certificate');
    const key = [purpose, ...chain.map((der) => Buffer.from(der).toString('base64'))].join();
    const fields = this.known.get(key) ?? readPeerCertificate(leaf);
    if (typeof fields === 'string') return reject(fields);
    const { identity } = fields;
    const name = `${identity.role} ${identity.id}`;
    const problem = validityProblem(fields, wallMs);
    if (problem !== undefined) return reject(`the certificate of ${name} ${problem}`);
    if (expected.role !== undefined && identity.role !== expected.role) {
      return reject(`the peer's certificate is for ${name}, expected a ${expected.role}`);
    }
    if (expected.id !== undefined && !certifies(identity, expected.id)) {
      return reject(`the peer's certificate is for ${name}, expected ${expected.id}`);
    }
    if (!chains.has(identity)) chains.set(identity, new PeerChain(chain, purpose));
    this.known.delete(key);
    const distrust = peerChainProblem(identity, trust, wallMs);
    if (distrust !== undefined) return reject(distrust);
    this.remember(key, fields);
    this.onVerified.emit(identity);
    if (isListed(identity, trust.denied)) return reject(`the certificate of ${name} is on the deny list`);
    return { accepted: true, identity };
  }

  private remember(key: string, fields: CertificateFields): void {
    this.known.set(key, fields);
    if (this.known.size <= this.knownMax) return;
    const oldest = this.known.keys().next();
    if (oldest.done !== true) this.known.delete(oldest.value);
  }
}

/** Open connections hold their peer's identity, so its chain outlives the cache entry. */
const chains = new WeakMap<PeerIdentity, PeerChain>();

/** Why the chain of an identity that `PeerCertificates.check` has returned is not trusted now; `undefined` if it is. */
export function peerChainProblem(peer: PeerIdentity, trust: PeerTrust, wallMs: number): string | undefined {
  const problem = (chains.get(peer) as PeerChain).problem(trust.authorities, wallMs);
  return problem && `the certificate of ${peer.role} ${peer.id} cannot be trusted: ${problem}`;
}

/** Why a peer that was accepted earlier would be rejected now, if it would. A simulated peer has no chain. */
export function whyRejected(peer: PeerIdentity, trust: Pick<PeerTrust, 'denied'>, wallMs: number): string | undefined {
  const problem = reasonToDisconnect(peer, trust.denied, wallMs);
  return problem ?? (chains.has(peer) ? peerChainProblem(peer, trust as PeerTrust, wallMs) : undefined);
}

/** Returns why a certificate is not valid at this time, or `undefined` if it is. */
export function validityProblem(fields: CertificateFields, wallMs: number): string | undefined {
  if (wallMs > fields.identity.notAfterMs) return `expired at ${new Date(fields.identity.notAfterMs).toISOString()}`;
  if (wallMs < fields.notBeforeMs) return `is not valid before ${new Date(fields.notBeforeMs).toISOString()}`;
  return undefined;
}

/** Parses a certificate in DER or PEM. Returns a description of the problem if that fails. */
export function readPeerCertificate(certificate: X509Certificate | Uint8Array | string): CertificateFields | string {
  let parsed: X509Certificate;
  let fingerprints: Fingerprints;
  try {
    parsed = certificate instanceof X509Certificate ? certificate : new X509Certificate(certificate);
    fingerprints = readFingerprints(parsed);
  } catch (error) {
    return `it cannot be read: ${messageOf(error)}`;
  }
  const identities = (parsed.subjectAltName ?? '')
    .split(', ')
    .filter((name) => name.startsWith('URI:flotilla:'))
    .map((name) => parseIdentityUri(name.slice('URI:'.length)));
  const [identity] = identities;
  if (identity === undefined || identities.length !== 1) {
    return 'it carries no (or more than one) node identity: a URI name like flotilla://worker/w1 is needed';
  }
  return {
    identity: {
      id: identity.id,
      role: identity.role,
      organizations: organizationsIn(parsed.subject),
      notAfterMs: Date.parse(parsed.validTo),
      ...fingerprints,
    },
    notBeforeMs: Date.parse(parsed.validFrom),
  };
}

function reject(why: string): PeerCheck {
  return { accepted: false, why };
}

/** Returns why a connected peer's certificate has become unacceptable, or `undefined` if it has not. */
export function reasonToDisconnect(
  peer: PeerIdentity,
  denied: ReadonlySet<string>,
  wallMs: number,
): string | undefined {
  const isDenied = isListed(peer, denied);
  if (!isDenied && wallMs <= peer.notAfterMs) return undefined;
  return `the certificate of ${peer.role} ${peer.id} ${isDenied ? 'is on the deny list' : 'has expired'}`;
}

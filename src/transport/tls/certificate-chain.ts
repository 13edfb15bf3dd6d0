import { X509Certificate } from 'node:crypto';
import type { DetailedPeerCertificate } from 'node:tls';
import { LIMITS } from '../../base/index.js';

/**
 * The certificates that a peer has presented, which can be validated again for as long as its connection lasts. TLS libraries
 * validate a chain only in a full handshake. In a resumed one they do not check the certificate in the ticket.
 */
export class PeerChain {
  private readonly chain: readonly Uint8Array[];
  private readonly purpose: CertificatePurpose;
  private readonly isTruncated: boolean;
  /** The CAs to which `verdict` applies. */
  private authorities: readonly X509Certificate[] | undefined;
  private verdict: Verdict = { problem: undefined, untilMs: 0 };

  /** @param chain the leaf, followed by the intermediates that the peer sent, in DER; the bytes are copied */
  constructor(chain: readonly Uint8Array[], purpose: CertificatePurpose) {
    this.chain = chain.slice(0, 1 + LIMITS.intermediatesMax).map((der) => Uint8Array.from(der));
    this.purpose = purpose;
    this.isTruncated = chain.length > this.chain.length;
  }

  /**
   * Validates the chain from its leaf to a trusted root (RFC 5280, section 6.1): signatures, names, the issuers' validity periods,
   * and the leaf's purpose. It checks signatures again only if `authorities` is another array, or an issuer has expired.
   *
   * @returns why the chain cannot be trusted, or `undefined` if it can
   */
  problem(authorities: readonly X509Certificate[], wallMs: number): string | undefined {
    if (authorities !== this.authorities || wallMs > this.verdict.untilMs) {
      this.authorities = authorities;
      this.verdict = this.validate(authorities, wallMs);
    }
    return this.verdict.problem;
  }

  private validate(authorities: readonly X509Certificate[], wallMs: number): Verdict {
    const [leaf, ...intermediates] = this.chain.map(tryParseCertificate);
    if (leaf === undefined) return rejected('there is no certificate');
    // In Node.js, `keyUsage` lists the extended key usages. A certificate without any is valid for all purposes.
    if (leaf.keyUsage?.includes(PURPOSES[this.purpose]) === false) return rejected(`it is not for a ${this.purpose}`);
    const candidates = [...authorities, ...intermediates.filter((certificate) => certificate !== undefined)];
    const verdict = followIssuers(leaf, candidates, authorities, wallMs);
    return verdict === UNKNOWN_ISSUER && this.isTruncated ? TOO_LONG : verdict;
  }
}

/** The certificate that `node:tls` reports for a peer, followed by its issuers. */
export function chainOf(peer: DetailedPeerCertificate): DetailedPeerCertificate[] {
  const chain = new Set<DetailedPeerCertificate>();
  // A root CA is its own issuer.
  for (let next = peer; next?.raw && !chain.has(next); next = next.issuerCertificate) chain.add(next);
  return [...chain];
}

/** The side of the handshake on which a node presents its certificate. */
export type CertificatePurpose = 'server' | 'client';

interface Verdict {
  readonly problem: string | undefined;
  /** The date until which the verdict holds for the same CAs. */
  readonly untilMs: number;
}

/** Tries every path, because a certificate may have several issuers during a CA rotation. */
function followIssuers(
  certificate: X509Certificate,
  candidates: readonly X509Certificate[],
  authorities: readonly X509Certificate[],
  wallMs: number,
): Verdict {
  const isAuthority = authorities.includes(certificate);
  if (isAuthority && certificate.subject === certificate.issuer)
    return { problem: undefined, untilMs: Number.POSITIVE_INFINITY };
  let failure = UNKNOWN_ISSUER;
  for (const issuer of candidates) {
    // The root above an intermediate of the CA file needs no CA flag, which a version 1 certificate cannot have.
    if (!issuer.ca && !isAuthority) continue;
    if (!hasIssued(issuer, certificate) || wallMs < Date.parse(issuer.validFrom)) continue;
    const others = candidates.filter((other) => other !== issuer);
    const rest = followIssuers(issuer, others, authorities, wallMs);
    const notAfterMs = Date.parse(issuer.validTo);
    if (rest === UNKNOWN_ISSUER) continue;
    if (wallMs > notAfterMs) failure = expired(issuer);
    else if (rest.problem !== undefined) failure = rest;
    else return { problem: undefined, untilMs: Math.min(rest.untilMs, notAfterMs) };
  }
  return failure;
}

function hasIssued(issuer: X509Certificate, certificate: X509Certificate): boolean {
  return certificate.checkIssued(issuer) && certificate.verify(issuer.publicKey);
}

function expired({ subject = '', validTo }: X509Certificate): Verdict {
  const name = JSON.stringify(subject.replaceAll('\n', ', '));
  return rejected(`its authority ${name} expired at ${new Date(validTo).toISOString()}`);
}

function rejected(problem: string): Verdict {
  return { problem, untilMs: Number.POSITIVE_INFINITY };
}

/** Returns `undefined` for an unparsable certificate, which cannot be part of a chain. */
function tryParseCertificate(der: Uint8Array): X509Certificate | undefined {
  try {
    return new X509Certificate(der);
  } catch {
    return undefined;
  }
}

const UNKNOWN_ISSUER = rejected('it was not issued by an authority that this node trusts');
const TOO_LONG = rejected(
  `no authority that this node trusts is within ${LIMITS.intermediatesMax} intermediates of it`,
);
/** Object identifiers of the extended key usages (RFC 5280, section 4.2.1.12). */
const PURPOSES = { server: '1.3.6.1.5.5.7.3.1', client: '1.3.6.1.5.5.7.3.2' } as const;

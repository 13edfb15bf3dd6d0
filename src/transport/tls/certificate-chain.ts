import type { X509Certificate } from 'node:crypto';

/** The side of the handshake on which a node presents its certificate. */
export type CertificatePurpose = 'server' | 'client';

/** The result for a chain that leads to a trusted CA. */
export interface TrustedChain {
  /** The earliest expiry of the leaf's issuers. */
  readonly notAfterMs: number;
}

/**
 * Validates a certificate chain from its leaf to a trusted CA (RFC 5280, section 6.1): signatures, names, validity
 * periods, and whether the leaf may be used for `purpose`. BoringSSL does this only in a full handshake. In a resumed
 * one it does not check the certificate in the ticket.
 *
 * @param chain the leaf, followed by the intermediates that the peer sent
 * @returns a description of the problem if the chain cannot be trusted
 */
export function followChain(
  chain: readonly X509Certificate[],
  authorities: readonly X509Certificate[],
  purpose: CertificatePurpose,
  wallMs: number,
): TrustedChain | string {
  const [leaf, ...intermediates] = chain;
  if (leaf === undefined) return 'there is no certificate';
  // In Node.js, `keyUsage` lists the extended key usages. A certificate without any is valid for all purposes.
  if (leaf.keyUsage !== undefined && !leaf.keyUsage.includes(PURPOSES[purpose])) return `it is not for a ${purpose}`;
  const notAfterMs = trustedUntil(leaf, intermediates.slice(0, INTERMEDIATES_MAX), authorities, wallMs);
  return notAfterMs === undefined ? 'it was not issued by an authority that this node trusts' : { notAfterMs };
}

/** Tries every path, because a certificate may have several issuers during a CA rotation. */
function trustedUntil(
  certificate: X509Certificate,
  intermediates: readonly X509Certificate[],
  authorities: readonly X509Certificate[],
  wallMs: number,
): number | undefined {
  const authority = authorities.find((candidate) => hasIssued(candidate, certificate, wallMs));
  if (authority !== undefined) return Date.parse(authority.validTo);
  for (const issuer of intermediates) {
    if (!hasIssued(issuer, certificate, wallMs)) continue;
    const others = intermediates.filter((other) => other !== issuer);
    const untilMs = trustedUntil(issuer, others, authorities, wallMs);
    if (untilMs !== undefined) return Math.min(untilMs, Date.parse(issuer.validTo));
  }
  return undefined;
}

function hasIssued(issuer: X509Certificate, certificate: X509Certificate, wallMs: number): boolean {
  return (
    issuer.ca &&
    Date.parse(issuer.validFrom) <= wallMs &&
    wallMs <= Date.parse(issuer.validTo) &&
    certificate.checkIssued(issuer) &&
    certificate.verify(issuer.publicKey)
  );
}

/** Object identifiers of the extended key usages (RFC 5280, section 4.2.1.12). */
const PURPOSES = { server: '1.3.6.1.5.5.7.3.1', client: '1.3.6.1.5.5.7.3.2' } as const;
/** Real chains have one or two. The limit bounds the signature checks that a forged ticket can cause. */
const INTERMEDIATES_MAX = 4;

import { createHash, type X509Certificate } from 'node:crypto';
import type { PeerIdentity } from '../base/index.js';
import type { SubjectName } from './subject-names.js';

/** The SHA-256 fingerprints by which a deny list can name a certificate. */
export type Fingerprints = Pick<PeerIdentity, 'fingerprint' | 'keyFingerprint' | 'relatedFingerprints'>;

/** A certificate is revoked if a deny list has any of these. */
export function allFingerprints({ fingerprint, keyFingerprint, relatedFingerprints = [] }: Fingerprints): string[] {
  return [fingerprint, ...(keyFingerprint === undefined ? [] : [keyFingerprint]), ...relatedFingerprints];
}

export function isListed(certificate: Fingerprints, denied: ReadonlySet<string>): boolean {
  return allFingerprints(certificate).some((fingerprint) => denied.has(fingerprint));
}

export function readFingerprints(certificate: X509Certificate): Fingerprints & { readonly keyFingerprint: string } {
  const names = (certificate.subjectAltName ?? '').split(', ');
  return {
    fingerprint: sha256(certificate.raw),
    keyFingerprint: sha256(certificate.publicKey.export({ type: 'spki', format: 'der' })),
    relatedFingerprints: names.flatMap((name) => PREDECESSOR.exec(name)?.[1] ?? []).slice(0, PREDECESSORS_MAX),
  };
}

/**
 * The alternative names by which the renewal of a certificate refers to it and to its predecessors. A deny list may have only the
 * fingerprint of one of those, from which nobody can derive the key.
 */
export function predecessorNames(renewed: X509Certificate): SubjectName[] {
  const { fingerprint, relatedFingerprints = [] } = readFingerprints(renewed);
  const kept = [fingerprint, ...relatedFingerprints].slice(0, PREDECESSORS_MAX);
  return kept.map((each) => ({ type: 'uri', value: `${PREDECESSOR_PREFIX}${each}` }));
}

function sha256(bytes: Uint8Array): string {
  return createHash('sha256').update(bytes).digest('hex');
}

export const PREDECESSOR_PREFIX = 'urn:flotilla:renews:';
const PREDECESSOR = new RegExp(`^URI:${PREDECESSOR_PREFIX}([0-9a-f]{64})$`);
/** Each one adds 86 bytes to every full handshake. */
const PREDECESSORS_MAX = 8;

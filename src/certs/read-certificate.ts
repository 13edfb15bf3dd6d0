import type { X509Certificate } from 'node:crypto';
import { type NodeId, type NodeRole, organizationsIn, parseIdentityUri } from '../base/index.js';
import { readRequired } from './files.js';
import { type Fingerprints, readFingerprints } from './fingerprints.js';
import { parseCertificates } from './pem.js';
import { normalizeHosts } from './subject-names.js';

/** The fields of a certificate that Flotilla uses. */
export interface CertificateInfo extends Fingerprints {
  /** From the `flotilla://` URI among the alternative names; `undefined` when there is none or more than one. */
  readonly identity: { readonly role: NodeRole; readonly id: NodeId } | undefined;
  /** DNS names, including the TLS server name of the role. */
  readonly dnsNames: readonly string[];
  readonly addresses: readonly string[];
  readonly subject: string;
  /** The organizations (O) in the subject. Access rules can name them. */
  readonly organizations: readonly string[];
  readonly issuer: string;
  readonly authority: boolean;
  readonly notBeforeMs: number;
  readonly notAfterMs: number;
}

/**
 * Reads the certificate of a node from a PEM file, wherever it is in the chain, or else the first certificate.
 *
 * @throws FlotillaError `CERT_MISSING`, `CERT_INVALID` or `FILE_UNUSABLE`
 */
export function readCertificate(file: string): CertificateInfo {
  const pem = readRequired(file, 'run `flotilla certs init` or name another directory');
  const certificates = parseCertificates(pem, file);
  const ofNode = certificates.map(describeCertificate).find(({ identity }) => identity !== undefined);
  return ofNode ?? describeCertificate(certificates[0]);
}

export function describeCertificate(certificate: X509Certificate): CertificateInfo {
  const names = alternativeNames(certificate.subjectAltName ?? '');
  const of = (type: string): string[] => names.filter((name) => name.type === type).map((name) => name.value);
  const identities = of('URI').filter((uri) => uri.startsWith('flotilla:'));
  return {
    identity: identities.length === 1 ? parseIdentityUri(identities[0] ?? '') : undefined,
    dnsNames: of('DNS'),
    addresses: normalizeHosts(of('IP Address')),
    subject: certificate.subject ?? '',
    organizations: organizationsIn(certificate.subject),
    issuer: certificate.issuer,
    authority: certificate.ca,
    notBeforeMs: Date.parse(certificate.validFrom),
    notAfterMs: Date.parse(certificate.validTo),
    ...readFingerprints(certificate),
  };
}

/**
 * Splits `DNS:a, URI:b, IP Address:c`. Node.js writes a value that contains a comma or a quote as a JSON string, so
 * that one name cannot look like two (CVE-2021-44532).
 */
function alternativeNames(text: string): { type: string; value: string }[] {
  return [...text.matchAll(/([A-Za-z ]+):("(?:[^"\\]|\\.)*"|[^,]*)(?:, |$)/g)].map(([, type = '', value = '']) => ({
    type,
    value: value.startsWith('"') ? String(JSON.parse(value)) : value,
  }));
}

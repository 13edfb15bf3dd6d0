import { join } from 'node:path';
import { parseDenyList, parseFingerprint } from './deny-list.js';
import { certificatesIn, readIfPresent } from './files.js';
import { allFingerprints, type Fingerprints, isListed } from './fingerprints.js';
import { readCertificate } from './read-certificate.js';

/** Path of the deny list in a certificate directory. */
export function denyFileOf(dir: string): string {
  return join(dir, 'denied.txt');
}

/** The fingerprints in `DIR/denied.txt`, of certificates and of keys. There are none when the file does not exist. */
export function readDenyList(dir: string): string[] {
  return parseDenyList(readDenyFile(denyFileOf(dir)) ?? '', denyFileOf(dir));
}

/** The entries of a deny file in `dir`, and the keys of the certificates there that they name, because a line may have only a certificate. */
export function revokedIn(dir: string, entries: readonly string[] = readDenyList(dir)): Set<string> {
  const listed = new Set(entries);
  const revoked = listed.size === 0 ? [] : readableCertificates(dir).filter((each) => isListed(each, listed));
  return new Set([...listed, ...revoked.flatMap(allFingerprints)]);
}

/** Completes a bare fingerprint from the certificate in `dir` that it names, if there is one. @throws FlotillaError `CERT_INVALID` */
export function resolveFingerprint(dir: string, certificate: Fingerprints | string): Fingerprints {
  if (typeof certificate !== 'string') return certificate;
  const fingerprint = parseFingerprint(certificate, 'fingerprint');
  const found = readableCertificates(dir).find((each) => allFingerprints(each).includes(fingerprint));
  if (found === undefined) return { fingerprint };
  const { keyFingerprint } = found;
  const relatedFingerprints = allFingerprints(found).filter((each) => each !== fingerprint && each !== keyFingerprint);
  return { fingerprint, keyFingerprint, relatedFingerprints };
}

/** A directory or file that cannot be read must not keep the listed fingerprints from being enforced. */
function readableCertificates(dir: string): Fingerprints[] {
  const orNone = <T>(read: () => T[]): T[] => {
    try {
      return read();
    } catch {
      return [];
    }
  };
  return orNone(() => certificatesIn(dir)).flatMap((file) => orNone(() => [readCertificate(file)]));
}

export function readDenyFile(file: string): string | undefined {
  return readIfPresent(file, 'save it as UTF-8');
}

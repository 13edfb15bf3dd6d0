import { existsSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { parseDenyList, parseFingerprint } from './deny-list.js';
import { CERTIFICATE_MODE, certificatesIn, readIfPresent, replaceFile } from './files.js';
import { allFingerprints, type Fingerprints, isListed } from './fingerprints.js';
import { readCertificate } from './read-certificate.js';

/** Path of the deny list in a certificate directory. */
export function denyFileOf(dir: string): string {
  return join(dir, 'denied.txt');
}

/**
 * Revokes the key of a certificate: adds its fingerprints to `DIR/denied.txt`, with `note` as a comment. Running nodes reload the
 * file when it changes. Returns false if all were already listed. Concurrent additions may overwrite each other.
 *
 * @param certificate what `readCertificate` returns, or a fingerprint, whose key is known if its certificate is in `dir`
 * @throws FlotillaError `CERT_INVALID` when the text is not a fingerprint; `FILE_UNUSABLE`
 */
export function addToDenyList(dir: string, certificate: Fingerprints | string, note = ''): boolean {
  const file = denyFileOf(dir);
  const revoked = resolveFingerprint(dir, certificate);
  const text = readDenyFile(file) ?? DENY_LIST_HEADER;
  const listed = parseDenyList(text, file);
  const lines = [...new Set(allFingerprints(revoked))]
    .filter((entry) => !listed.includes(entry))
    .map((entry) => {
      const comment =
        entry === revoked.fingerprint ? note.replaceAll(/\s+/g, ' ') : `${SAME_KEY}${revoked.fingerprint}`;
      return comment === '' ? `${entry}\n` : `${entry} # ${comment}\n`;
    });
  if (lines.length === 0) return false;
  rewrite(file, `${text}${text === '' || text.endsWith('\n') ? '' : '\n'}${lines.join('')}`);
  return true;
}

/**
 * Undoes {@link addToDenyList}, for all certificates of the key. Returns false when none was listed.
 *
 * @throws FlotillaError `CERT_INVALID`, `FILE_UNUSABLE`
 */
export function removeFromDenyList(dir: string, certificate: Fingerprints | string): boolean {
  const file = denyFileOf(dir);
  const removed = new Set(allFingerprints(resolveFingerprint(dir, certificate)));
  const text = readDenyFile(file) ?? '';
  const links = [...text.matchAll(LINK)].map(([, entry = '', revoked = '']) => [entry, revoked]);
  // Iterating a set also visits what is added meanwhile.
  for (const entry of removed) {
    for (const linked of links.filter((link) => link.includes(entry)).flat()) removed.add(linked);
  }
  if (!parseDenyList(text, file).some((entry) => removed.has(entry))) return false;
  const kept = text.split('\n').filter((line) => !parseDenyList(line, file).some((entry) => removed.has(entry)));
  rewrite(file, kept.join('\n'));
  return true;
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

function readDenyFile(file: string): string | undefined {
  return readIfPresent(file, 'save it as UTF-8');
}

/** Preserves the file's line endings. */
function rewrite(file: string, text: string): void {
  const hasCrlf = existsSync(file) && readFileSync(file).includes('\r');
  replaceFile(file, hasCrlf ? text.replaceAll('\n', '\r\n') : text, CERTIFICATE_MODE);
}

export const DENY_LIST_HEADER =
  '# Certificates and keys that no node accepts: one SHA-256 fingerprint per line. Running nodes reload this file.\n';
/** The comment that ties a line to the certificate with which it was revoked, whose file may be gone when that is undone. */
const SAME_KEY = 'same key as ';
const LINK = new RegExp(`^([0-9a-f]{64}) # ${SAME_KEY}([0-9a-f]{64})`, 'gm');

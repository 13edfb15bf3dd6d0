import { existsSync, readFileSync } from 'node:fs';
import { denyFileOf, readDenyFile, resolveFingerprint } from './deny-file.js';
import { parseDenyList } from './deny-list.js';
import { allFingerprints, type Fingerprints } from './fingerprints.js';
import { CERTIFICATE_MODE, replaceFile } from './write-files.js';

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

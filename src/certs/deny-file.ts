import { existsSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { parseDenyList, parseFingerprint } from './deny-list.js';
import { CERTIFICATE_MODE, readIfPresent, replaceFile } from './files.js';

/** Path of the deny list in a certificate directory. */
export function denyFileOf(dir: string): string {
  return join(dir, 'denied.txt');
}

/**
 * Revokes a certificate: adds its fingerprint to `DIR/denied.txt`, with `note` as a comment. Running nodes reload the
 * file when it changes. Returns false if the fingerprint was already listed. Concurrent additions may overwrite each
 * other.
 *
 * @throws FlotillaError `CERT_INVALID` when the text is not a fingerprint; `FILE_UNUSABLE`
 */
export function addToDenyList(dir: string, fingerprint: string, note = ''): boolean {
  const file = denyFileOf(dir);
  const entry = parseFingerprint(fingerprint, 'fingerprint');
  const text = readDenyFile(file) ?? DENY_LIST_HEADER;
  if (parseDenyList(text, file).includes(entry)) return false;
  const comment = note === '' ? '' : ` # ${note.replaceAll(/\s+/g, ' ')}`;
  rewrite(file, `${text}${text === '' || text.endsWith('\n') ? '' : '\n'}${entry}${comment}\n`);
  return true;
}

/**
 * Removes a fingerprint from `DIR/denied.txt`. Returns false when it was not there.
 *
 * @throws FlotillaError `CERT_INVALID`, `FILE_UNUSABLE`
 */
export function removeFromDenyList(dir: string, fingerprint: string): boolean {
  const file = denyFileOf(dir);
  const entry = parseFingerprint(fingerprint, 'fingerprint');
  const text = readDenyFile(file) ?? '';
  if (!parseDenyList(text, file).includes(entry)) return false;
  const kept = text.split('\n').filter((line) => !parseDenyList(line, file).includes(entry));
  rewrite(file, kept.join('\n'));
  return true;
}

/** The fingerprints in `DIR/denied.txt`. There are none when the file does not exist. */
export function readDenyList(dir: string): string[] {
  return parseDenyList(readDenyFile(denyFileOf(dir)) ?? '', denyFileOf(dir));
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
  '# Certificates that no node accepts: one SHA-256 fingerprint per line. Running nodes reload this file.\n';

import { FlotillaError } from '../base/index.js';

/**
 * Parses a deny list: one SHA-256 fingerprint per line, with or without colons; `#` starts a comment. An invalid line
 * is an error, because skipping it could admit a revoked certificate.
 *
 * @throws FlotillaError `CERT_INVALID` with file and line
 */
export function parseDenyList(text: string, file = 'denied.txt'): string[] {
  const entries = text.split(/\r?\n/).map((line, index) => {
    const entry = line.replace(/#.*/, '').trim();
    return entry === '' ? '' : parseFingerprint(entry, `${file}:${index + 1}`);
  });
  return [...new Set(entries.filter((entry) => entry !== ''))];
}

/** Accepts hexadecimal digits as OpenSSL and Windows print them. @throws FlotillaError `CERT_INVALID`, naming `where` */
export function parseFingerprint(text: string, where: string): string {
  const digits = text.toLowerCase().replaceAll(/^\s*sha-?256 fingerprint=|[\s:]/g, '');
  if (!/^[0-9a-f]{64}$/.test(digits)) {
    throw new FlotillaError(
      'CERT_INVALID',
      `${where}: ${JSON.stringify(text.slice(0, 100))} is not a SHA-256 fingerprint (64 hexadecimal digits)`,
    );
  }
  return digits;
}

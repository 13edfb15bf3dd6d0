/** Reads certificate files. */
import { existsSync, readdirSync } from 'node:fs';
import { join } from 'node:path';
import { FlotillaError } from '../base/index.js';
import { isMissingFile, readTextSync } from '../system/index.js';
import { PEM_ADVICE } from './pem.js';

/** The text of a file, or `undefined` when it does not exist. */
export function readIfPresent(file: string, encodingAdvice = PEM_ADVICE): string | undefined {
  try {
    return readTextSync(file, encodingAdvice);
  } catch (error) {
    if (isMissingFile(error)) return undefined;
    throw error;
  }
}

/** @throws FlotillaError `CERT_MISSING` with `advice` */
export function readRequired(file: string, advice: string): string {
  const text = readIfPresent(file);
  if (text === undefined) throw new FlotillaError('CERT_MISSING', `${file} does not exist: ${advice}`);
  return text;
}

/** The paths of the `.crt` files in a directory, sorted by name. @throws FlotillaError `CERT_MISSING` */
export function certificatesIn(dir: string): string[] {
  if (!existsSync(dir)) {
    throw new FlotillaError(
      'CERT_MISSING',
      `directory ${dir} does not exist; run \`flotilla certs init --dir ${dir}\``,
    );
  }
  return readdirSync(dir)
    .filter((name) => name.endsWith('.crt'))
    .sort(new Intl.Collator('en', { numeric: true }).compare)
    .map((name) => join(dir, name));
}

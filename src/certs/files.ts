/**
 * Reads and writes certificate files. Writes are atomic and durable: the text goes to a temporary file, which is then
 * hard-linked (the first writer wins) or renamed to its final name. Several processes may write concurrently.
 */
import { randomBytes } from 'node:crypto';
import { existsSync, linkSync, mkdirSync, readdirSync, renameSync, rmSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { FlotillaError, fieldOf } from '../base/index.js';
import { isMissingFile, readTextSync, syncNameOfSync } from '../system/index.js';
import { PEM_ADVICE } from './pem.js';

/** File mode of private keys: only the owner may read them. */
export const KEY_MODE = 0o600;
export const CERTIFICATE_MODE = 0o644;

/** Writes `text` unless the file exists. Returns whether it did. */
export function writeOnce(file: string, text: string, mode: number): boolean {
  return writeViaTemporary(file, text, mode, (temporary) => {
    try {
      linkSync(temporary, file);
      return true;
    } catch (error) {
      const code = String(fieldOf(error, 'code'));
      if (code === 'EEXIST') return false;
      // The file system has no hard links. Another process could create the file between this check and the rename.
      if (!NO_HARD_LINKS.includes(code)) throw error;
      if (existsSync(file)) return false;
      renameSync(temporary, file);
      return true;
    }
  });
}

/** Writes `text` and replaces the file if it exists. Readers see either the old or the new text. */
export function replaceFile(file: string, text: string, mode: number): void {
  writeViaTemporary(file, text, mode, (temporary) => renameSync(temporary, file));
}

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

export function makeDirectory(dir: string): void {
  try {
    const created = mkdirSync(dir, { recursive: true });
    if (created !== undefined) syncNameOfSync(dir, created);
  } catch (error) {
    throw unusableError(dir, 'created', error);
  }
}

function unusableError(file: string, verb: 'written' | 'created', error: unknown): FlotillaError {
  const why = String(fieldOf(error, 'code') ?? error);
  return new FlotillaError('FILE_UNUSABLE', `${file} cannot be ${verb} (${why})`, { cause: error });
}

function writeViaTemporary<T>(file: string, text: string, mode: number, moveIntoPosition: (temporary: string) => T): T {
  makeDirectory(dirname(file));
  const temporary = `${file}.${randomBytes(6).toString('hex')}.tmp`;
  try {
    writeFileSync(temporary, text, { mode, flag: 'wx', flush: true });
    const result = moveIntoPosition(temporary);
    rmSync(temporary, { force: true });
    syncNameOfSync(file);
    return result;
  } catch (error) {
    rmSync(temporary, { force: true });
    throw unusableError(file, 'written', error);
  }
}

/** The errors that Linux, macOS and Windows return on a file system without hard links, such as exFAT. */
const NO_HARD_LINKS = ['EPERM', 'ENOTSUP', 'EISDIR'];

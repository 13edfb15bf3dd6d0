/**
 * Writes certificate files, atomically and durably: the text goes to a temporary file, which is then
 * hard-linked (the first writer wins) or renamed to its final name. Several processes may write concurrently.
 */
import { randomBytes } from 'node:crypto';
import { existsSync, linkSync, mkdirSync, renameSync, rmSync, writeFileSync } from 'node:fs';
import { dirname } from 'node:path';
import { FlotillaError, fieldOf } from '../base/index.js';
import { syncNameOfSync } from '../system/index.js';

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

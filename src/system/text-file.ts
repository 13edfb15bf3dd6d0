/**
 * Reads all user-supplied text: configuration, imports, transactions, certificates, deny lists and tokens. It must be
 * UTF-8. A byte order mark and the kind of line endings make no difference.
 */
import { readFileSync } from 'node:fs';
import { readFile } from 'node:fs/promises';
import { FlotillaError, messageOf } from '../base/index.js';

/**
 * Reads a text file. The result has LF line endings and no byte order mark.
 *
 * @param advice what to do about a file that is not UTF-8. Default: save it as UTF-8.
 * @throws FlotillaError `FILE_UNUSABLE`; see also {@link isMissingFile}
 */
export async function readText(file: string, advice?: string): Promise<string> {
  const bytes = await readFile(file).catch((error: unknown) => Promise.reject(unreadable(file, error)));
  return decodeText(bytes, file, advice);
}

/** Like {@link readText}, but blocks. */
export function readTextSync(file: string, advice?: string): string {
  let bytes: Buffer;
  try {
    bytes = readFileSync(file);
  } catch (error) {
    throw unreadable(file, error);
  }
  return decodeText(bytes, file, advice);
}

/** Whether the reader has failed because the file does not exist. */
export function isMissingFile(error: unknown): boolean {
  return error instanceof FlotillaError && (error.cause as NodeJS.ErrnoException | undefined)?.code === 'ENOENT';
}

/** @param where the file or line, for the error. @throws FlotillaError `FILE_UNUSABLE` */
export function decodeText(bytes: Buffer, where: string, advice?: string): string {
  // UTF-16 without a byte order mark can be valid UTF-8, but it has NUL bytes, which none of our formats allows.
  if (bytes.includes(0)) throw notUtf8(where, advice);
  try {
    return UTF8.decode(bytes).replaceAll(/\r\n?/g, '\n');
  } catch {
    throw notUtf8(where, advice);
  }
}

function notUtf8(where: string, advice = 'save it as UTF-8'): FlotillaError {
  const trap = '`>` and `>>` in Windows PowerShell 5 write UTF-16; use `Out-File -Encoding utf8`';
  return new FlotillaError('FILE_UNUSABLE', `${where}: the text is not UTF-8; ${advice} (${trap})`);
}

export function unreadable(name: string, cause: unknown): FlotillaError {
  const why = (cause as NodeJS.ErrnoException).code ?? messageOf(cause);
  return new FlotillaError('FILE_UNUSABLE', `${name} cannot be read (${why})`, { cause });
}

const UTF8 = new TextDecoder('utf-8', { fatal: true });

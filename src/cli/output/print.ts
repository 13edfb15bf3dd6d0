import { escapeLines } from '../../base/index.js';
import { toJson, toPlain } from '../../observability/index.js';

/**
 * Prints lines to stdout, which is for command results. Control characters other than line feed and tab are escaped;
 * pass untrusted text through `escapeText`, which escapes those too.
 */
export function print(line: string): void {
  process.stdout.write(`${escapeLines(line)}\n`);
}

/** Prints a line to stderr, which is for errors, progress and logs. */
export function printError(line: string): void {
  process.stderr.write(`${escapeLines(line)}\n`);
}

/** Prints the user's own data, such as a value or a reply: unchanged into a pipe or file, escaped on a terminal. */
export function printData(data: string | Uint8Array): void {
  if (process.stdout.isTTY) {
    print(Buffer.from(data).toString());
    return;
  }
  process.stdout.write(data);
  process.stdout.write('\n');
}

/** Prints a value to stdout as one line of JSON. */
export function printJson(value: unknown): void {
  print(toJson(value));
}

/** Formats a reply for reading: text as it is, bytes as base64, everything else as indented JSON. */
export function toReadable(value: unknown): string {
  if (typeof value === 'string') return value;
  if (value instanceof Uint8Array) return Buffer.from(value).toString('base64');
  return JSON.stringify(toPlain(value), null, 2) ?? 'undefined';
}

/** Resolves when all printed output has been flushed. */
export async function flushOutput(): Promise<void> {
  await Promise.all(
    [process.stdout, process.stderr].map(
      (stream) => new Promise<void>((resolve) => (stream.writable ? stream.write('', () => resolve()) : resolve())),
    ),
  );
}

/** Exits when stdout or stderr is closed, as in `flotilla members | head -1`. After `bufferAllOutput`, they report no errors. */
export function watchOutput(): void {
  for (const stream of [process.stdout, process.stderr]) {
    stream.on('error', (error: NodeJS.ErrnoException) => process.exit(error.code === 'EPIPE' ? 0 : 1));
  }
}

/**
 * Reads all user-supplied text: configuration, imports, transactions, certificates, deny lists and tokens. UTF-8 and
 * UTF-16 give the same text, with or without a byte order mark and with any line endings. Other encodings cannot be
 * detected reliably, and are rejected with the file and line.
 */
import { isUtf8 } from 'node:buffer';
import { readFileSync } from 'node:fs';
import { readFile } from 'node:fs/promises';
import { FlotillaError, messageOf } from '../base/index.js';

/** Describes a kind of text file. */
export interface TextFormat {
  /** Matches the start of a line if the rest of that line is a comment. Comments may have any encoding. Default: no comments. */
  readonly comment?: RegExp;
  /** Advice for the error about a file that is not text. Default: save it as UTF-8. */
  readonly advice?: string;
}

/**
 * Reads a text file. The result has LF line endings and no byte order mark.
 *
 * @throws FlotillaError `FILE_UNUSABLE`; see also {@link isMissingFile}
 */
export async function readText(file: string, format?: TextFormat): Promise<string> {
  const bytes = await readFile(file).catch((error: unknown) => Promise.reject(unreadable(file, error)));
  return decodeText(bytes, file, format);
}

/** Like {@link readText}, but blocks. */
export function readTextSync(file: string, format?: TextFormat): string {
  let bytes: Buffer;
  try {
    bytes = readFileSync(file);
  } catch (error) {
    throw unreadable(file, error);
  }
  return decodeText(bytes, file, format);
}

/**
 * Yields the lines of a stream as they arrive, without line endings. The last one is empty if the text ends with a
 * newline.
 *
 * @param name name of the file or stream, for error messages
 * @throws FlotillaError `FILE_UNUSABLE`
 */
export async function* readLines(input: AsyncIterable<Uint8Array>, name: string): AsyncGenerator<string, void> {
  const decoder = new LineDecoder(name, {});
  try {
    for await (const bytes of input) yield* decoder.push(bytes);
  } catch (error) {
    throw error instanceof FlotillaError ? error : unreadable(name, error);
  }
  yield* decoder.end();
}

/** Whether the reader has failed because the file does not exist. */
export function isMissingFile(error: unknown): boolean {
  return error instanceof FlotillaError && (error.cause as NodeJS.ErrnoException | undefined)?.code === 'ENOENT';
}

function decodeText(bytes: Uint8Array, name: string, format: TextFormat = {}): string {
  const decoder = new LineDecoder(name, format);
  return [...decoder.push(bytes), ...decoder.end()].join('\n');
}

function unreadable(name: string, cause: unknown): FlotillaError {
  const why = (cause as NodeJS.ErrnoException).code ?? messageOf(cause);
  return new FlotillaError('FILE_UNUSABLE', `${name} cannot be read (${why})`, { cause });
}

type Encoding = 'utf-8' | 'utf-16le' | 'utf-16be';

/** Splits code units into lines first and decodes each line afterwards, so that an error can name its line. */
class LineDecoder {
  private readonly name: string;
  private readonly format: TextFormat;
  private encoding: Encoding | undefined;
  /** A single byte: too short to detect the encoding, or half of a UTF-16 code unit. */
  private undecoded: Uint8Array = new Uint8Array();
  /** The code units of the unfinished line. Those of UTF-8 are held as Latin-1 characters. */
  private unfinished = '';
  /** Carriage returns at the end of a chunk, which a line feed may follow. */
  private returns = '';
  private lineNumber = 0;

  constructor(name: string, format: TextFormat) {
    this.name = name;
    this.format = format;
  }

  *push(chunk: Uint8Array): Generator<string> {
    const bytes = Buffer.concat([this.undecoded, chunk]);
    if (bytes.length >= 2) this.encoding ??= encodingOf(bytes);
    const length = this.encoding === 'utf-8' ? bytes.length : bytes.length - (bytes.length % 2);
    const units = bytes.subarray(0, length);
    this.undecoded = bytes.subarray(length);
    if (this.encoding === 'utf-16be') units.swap16();
    const text = this.returns + units.toString(this.encoding === 'utf-8' ? 'latin1' : 'utf16le');
    const end = text.length - (/\r{0,2}$/.exec(text.slice(-2))?.[0].length ?? 0);
    this.returns = text.slice(end);
    yield* this.split(text.slice(0, end));
  }

  *end(): Generator<string> {
    this.encoding ??= 'utf-8';
    yield* this.split(this.returns + (this.encoding === 'utf-8' ? Buffer.from(this.undecoded).toString('latin1') : ''));
    // C programs may write a string's terminating NUL. It is harmless in formats that ignore text outside the data.
    if (this.format.comment?.test('') === true) this.unfinished = this.unfinished.replace(/\0$/, '');
    // `copy` on Windows ends a file with Ctrl-Z.
    const last = this.decode(this.unfinished.endsWith('\x1a') ? this.unfinished.slice(0, -1) : this.unfinished);
    if (this.encoding !== 'utf-8' && this.undecoded.length > 0) throw this.invalid('ends within a UTF-16 character');
    yield last;
  }

  private *split(text: string): Generator<string> {
    const [first = '', ...rest] = text.split(/\r{0,2}\n|\r/);
    this.unfinished += first;
    for (const next of rest) {
      yield this.decode(this.unfinished);
      this.unfinished = next;
    }
  }

  private decode(units: string): string {
    this.lineNumber += 1;
    if (units.includes('\0')) throw this.invalid('has NUL bytes, so it is binary, UTF-32 or of mixed encodings');
    if (this.encoding !== 'utf-8' && /\p{Surrogate}/u.test(units)) throw this.invalid('is not valid UTF-16');
    const line = this.encoding === 'utf-8' ? this.decodeUtf8(Buffer.from(units, 'latin1')) : units;
    // Concatenated files have a byte order mark at the start of later lines too.
    return line.replace(/^\uFEFF+/, '');
  }

  private decodeUtf8(bytes: Buffer): string {
    const line = bytes.toString('utf8');
    if (isUtf8(bytes)) return line;
    const before = line.slice(0, line.indexOf('\uFFFD'));
    if (this.format.comment?.test(before) === true) return line;
    throw this.invalid(`is not valid UTF-8 at column ${before.length + 1}; its encoding may be Windows-1252`);
  }

  private invalid(what: string): FlotillaError {
    const { advice = 'save it as UTF-8' } = this.format;
    return new FlotillaError('FILE_UNUSABLE', `${this.name}:${this.lineNumber}: the text ${what}; ${advice}`);
  }
}

/** Without a byte order mark, UTF-16 is recognised by its first character, which is ASCII in all our formats. */
function encodingOf([first, second]: Buffer): Encoding {
  if ((first === 0xff && second === 0xfe) || (first !== 0 && second === 0)) return 'utf-16le';
  if ((first === 0xfe && second === 0xff) || (first === 0 && second !== 0)) return 'utf-16be';
  return 'utf-8';
}

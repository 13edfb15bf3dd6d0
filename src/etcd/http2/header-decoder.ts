import { isRangeError } from '../../base/index.js';
import { ConnectionError, ERROR } from './frame.js';

/** The headers of a request, or its trailers. */
export interface Headers {
  readonly fields: ReadonlyMap<string, string>;
  /** The bits of the pseudo-headers in `fields`. */
  readonly pseudo: number;
  /** Whether HTTP/2 does not allow such headers. Only the stream has to end, because the table of the decoder is still consistent. */
  readonly isMalformed: boolean;
}

/**
 * Decodes the header blocks of one connection (HPACK, RFC 7541). Every block has to be decoded, in order, because each may
 * change the table that the following ones refer to.
 */
export class HeaderDecoder {
  /** The newest header is the first one. */
  private table: HeaderField[] = [];
  private tableBytes = 0;
  private tableBytesMax = TABLE_BYTES;
  private block: Buffer = Buffer.alloc(0);
  private at = 0;

  /** @throws ConnectionError when the block cannot be decoded or is too large */
  decode(block: Buffer): Headers {
    this.block = block;
    this.at = 0;
    this.resize();
    const fields = new Map<string, string>();
    let [bytes, pseudo] = [0, 0];
    let [isMalformed, hasRegular] = [false, false];
    while (this.at < block.length) {
      const field = this.field(block[this.at] as number);
      bytes += sizeOf(field);
      if (bytes > HEADERS_BYTES_MAX) throw new ConnectionError(ERROR.enhanceYourCalm, 'the headers are too large');
      const { kind } = field;
      if (kind === FIELD.regular) hasRegular = true;
      else if (kind === FIELD.malformed || hasRegular || (pseudo & kind) !== 0) isMalformed = true;
      else pseudo |= kind;
      fields.set(field.name, field.value);
    }
    return { fields, pseudo, isMalformed };
  }

  /** Changes of the table's size are allowed only where a block begins (section 4.2). */
  private resize(): void {
    while (((this.block[this.at] ?? 0) & 0xe0) === 0x20) {
      const size = this.integer(5);
      if (size > TABLE_BYTES) throw malformed('the header table is too large');
      this.tableBytesMax = size;
      this.evict();
    }
  }

  private field(first: number): HeaderField {
    if (first >= 0x80) return this.indexed(this.integer(7));
    if (first >= 0x40) {
      const field = this.literal(6);
      this.add(field);
      return field;
    }
    if (first >= 0x20) throw malformed('the size of the header table changes within a block');
    return this.literal(4);
  }

  private literal(prefixBits: number): HeaderField {
    const index = this.integer(prefixBits);
    const name = index === 0 ? this.text() : this.indexed(index).name;
    return headerField(name, this.text());
  }

  private indexed(index: number): HeaderField {
    const field = index <= STATIC.length ? STATIC[index - 1] : this.table[index - STATIC.length - 1];
    if (field === undefined) throw malformed('a header refers to none');
    return field;
  }

  private text(): string {
    const isHuffman = (this.block[this.at] ?? 0) >= 0x80;
    const length = this.integer(7);
    const end = this.at + length;
    if (end > this.block.length) throw malformed('a header ends early');
    const bytes = this.block.subarray(this.at, end);
    this.at = end;
    if (!isHuffman) return bytes.toString('latin1');
    try {
      return decodeHuffman(bytes);
    } catch (error) {
      if (isRangeError(error)) throw malformed(error.message);
      throw error;
    }
  }

  private integer(prefixBits: number): number {
    const mask = 2 ** prefixBits - 1;
    let value = this.byte() & mask;
    if (value < mask) return value;
    for (let shift = 0; shift <= 21; shift += 7) {
      const byte = this.byte();
      value += (byte & 0x7f) << shift;
      if (byte < 0x80) return value;
    }
    throw malformed('a number is too large');
  }

  private byte(): number {
    const byte = this.block[this.at];
    if (byte === undefined) throw malformed('a header ends early');
    this.at += 1;
    return byte;
  }

  private add(field: HeaderField): void {
    this.table.unshift(field);
    this.tableBytes += sizeOf(field);
    this.evict();
  }

  private evict(): void {
    while (this.tableBytes > this.tableBytesMax) {
      const oldest = this.table.pop();
      if (oldest === undefined) return;
      this.tableBytes -= sizeOf(oldest);
    }
  }
}

function sizeOf({ name, value }: HeaderField): number {
  return name.length + value.length + FIELD_BYTES;
}

function malformed(message: string): ConnectionError {
  return new ConnectionError(ERROR.compression, message);
}

/** A header with what has to be known about it in each request. */
export interface HeaderField {
  readonly name: string;
  readonly value: string;
  /** `FIELD.regular`, `FIELD.malformed`, or the bit of a pseudo-header. */
  readonly kind: number;
}

/**
 * Checks a single request header (RFC 9113, section 8.2). This happens once when the header arrives as text, and not again when
 * later requests refer to it.
 */
function headerField(name: string, value: string): HeaderField {
  return { name, value, kind: kindOf(name, value) };
}

function kindOf(name: string, value: string): number {
  if (BAD_VALUE.test(value)) return FIELD.malformed;
  if (name.startsWith(':')) {
    const isEmptyPath = name === ':path' && value === '';
    return isEmptyPath ? FIELD.malformed : (PSEUDO.get(name) ?? FIELD.malformed);
  }
  if (!NAME.test(name) || OF_CONNECTIONS.has(name)) return FIELD.malformed;
  if (name === 'te' && value !== 'trailers') return FIELD.malformed;
  return name === 'content-length' && !/^\d+$/.test(value) ? FIELD.malformed : FIELD.regular;
}

/**
 * Decodes text in the Huffman code of HPACK (RFC 7541, appendix B). It is a canonical code: the codes of one length are
 * consecutive numbers in symbol order, so the lengths alone determine it.
 *
 * @throws RangeError when the bits are not a valid encoding
 */
function decodeHuffman(bytes: Buffer): string {
  const text: number[] = [];
  let [code, length] = [0, 0];
  for (const byte of bytes) {
    for (let bit = 7; bit >= 0; bit -= 1) {
      code = code * 2 + ((byte >>> bit) & 1);
      length += 1;
      const at = code - (FIRST_CODE[length] as number);
      if (at < 0 || at >= (COUNT[length] as number)) {
        if (length >= LENGTH_MAX) throw new RangeError('the Huffman code is unknown');
        continue;
      }
      const symbol = SYMBOLS[(FIRST_SYMBOL[length] as number) + at] as number;
      if (symbol === END) throw new RangeError('the Huffman code has an end within the text');
      text.push(symbol);
      code = 0;
      length = 0;
    }
  }
  // The last byte is filled with the beginning of the longest code, which has only ones.
  if (length > 7 || code !== 2 ** length - 1) throw new RangeError('the Huffman code ends early');
  return String.fromCharCode(...text);
}

/** What each header counts for in addition to its text (section 4.1). */
const FIELD_BYTES = 32;
/** The size that a client may assume. */
const TABLE_BYTES = 4_096;
const HEADERS_BYTES_MAX = 32 * 1024;
export const FIELD = { malformed: -1, regular: 0, method: 1, scheme: 2, path: 4, authority: 8 } as const;

const PSEUDO: ReadonlyMap<string, number> = new Map([
  [':method', FIELD.method],
  [':scheme', FIELD.scheme],
  [':path', FIELD.path],
  [':authority', FIELD.authority],
]);
/** A token of HTTP without upper-case letters. */
const NAME = /^[!#$%&'*+\-.^_`|~0-9a-z]+$/;
const BAD_VALUE = /[\0\r\n]|^[ \t]|[ \t]$/;
/** Headers of HTTP/1.1 that concern the connection (section 8.2.2). */
const OF_CONNECTIONS: ReadonlySet<string> = new Set([
  'connection',
  'keep-alive',
  'proxy-connection',
  'transfer-encoding',
  'upgrade',
]);

/** The length of the Huffman code of each byte, and of the end: `A` stands for 5 bits, `Z` for 30. */
const LENGTHS =
  'ISXXXXXXXTZXXZXXXXXXXXZXXXXXXXXXBFFHIBDGFFDGDBBBAAABBBBBBBCDKBHFIBCCCCCCCCCCCCCCCCCCCCCCDCDIOIJB' +
  'KABABABBBACCBBBABCBAABCCCCCKGJIXPRPPRRRSRSSSSSTSTTRSTSSSSQRSRSSTRQPRRSSQSRRTQRSSQQRQSRSSPRRRSRRSVVPORSRUVVVWWVTUOQVWWVWTQQVVXWWWPTPQRQQSRRUUTTVSVWVVWWWWWXWWWWWVZ';
const LENGTH_MAX = 30;
/** The symbol after those of all bytes. Only its first bits may be used, to fill the last byte. */
const END = 256;
const symbolLengths = [...LENGTHS].map((letter) => letter.charCodeAt(0) - 60);
/** All symbols, sorted by code. */
const SYMBOLS = symbolLengths
  .map((length, symbol) => ({ length, symbol }))
  .sort((a, b) => a.length - b.length || a.symbol - b.symbol)
  .map(({ symbol }) => symbol);
const COUNT = Array.from(
  { length: LENGTH_MAX + 1 },
  (_, length) => symbolLengths.filter((other) => other === length).length,
);
/** The first code of each length, and its place in `SYMBOLS`. */
const FIRST_CODE: number[] = [0];
const FIRST_SYMBOL: number[] = [0];
for (let length = 1; length <= LENGTH_MAX; length += 1) {
  const before = length - 1;
  FIRST_CODE[length] = ((FIRST_CODE[before] as number) + (COUNT[before] as number)) * 2;
  FIRST_SYMBOL[length] = (FIRST_SYMBOL[before] as number) + (COUNT[before] as number);
}

/** The headers with the indices 1 to 61 (RFC 7541, appendix A). */
const STATIC: readonly HeaderField[] = (
  [
    [':authority', ''],
    [':method', 'GET'],
    [':method', 'POST'],
    [':path', '/'],
    [':path', '/index.html'],
    [':scheme', 'http'],
    [':scheme', 'https'],
    [':status', '200'],
    [':status', '204'],
    [':status', '206'],
    [':status', '304'],
    [':status', '400'],
    [':status', '404'],
    [':status', '500'],
    ['accept-charset', ''],
    ['accept-encoding', 'gzip, deflate'],
    ['accept-language', ''],
    ['accept-ranges', ''],
    ['accept', ''],
    ['access-control-allow-origin', ''],
    ['age', ''],
    ['allow', ''],
    ['authorization', ''],
    ['cache-control', ''],
    ['content-disposition', ''],
    ['content-encoding', ''],
    ['content-language', ''],
    ['content-length', ''],
    ['content-location', ''],
    ['content-range', ''],
    ['content-type', ''],
    ['cookie', ''],
    ['date', ''],
    ['etag', ''],
    ['expect', ''],
    ['expires', ''],
    ['from', ''],
    ['host', ''],
    ['if-match', ''],
    ['if-modified-since', ''],
    ['if-none-match', ''],
    ['if-range', ''],
    ['if-unmodified-since', ''],
    ['last-modified', ''],
    ['link', ''],
    ['location', ''],
    ['max-forwards', ''],
    ['proxy-authenticate', ''],
    ['proxy-authorization', ''],
    ['range', ''],
    ['referer', ''],
    ['refresh', ''],
    ['retry-after', ''],
    ['server', ''],
    ['set-cookie', ''],
    ['strict-transport-security', ''],
    ['transfer-encoding', ''],
    ['user-agent', ''],
    ['vary', ''],
    ['via', ''],
    ['www-authenticate', ''],
  ] as const
).map(([name, value]) => headerField(name, value));

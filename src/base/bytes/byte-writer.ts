/** Writes values to a buffer that grows as needed and is reused. `ByteReader` reads them. */
export class ByteWriter {
  private readonly initialBytes: number;
  private bytes: Buffer;
  private end = 0;

  constructor(initialBytes = 256) {
    this.initialBytes = initialBytes;
    this.bytes = Buffer.allocUnsafe(initialBytes);
  }

  get length(): number {
    return this.end;
  }

  byte(value: number): void {
    this.reserve(1);
    this.bytes[this.end] = value;
    this.end += 1;
  }

  uint16BE(value: number): void {
    this.reserve(2);
    this.end = this.bytes.writeUInt16BE(value, this.end);
  }

  uint32BE(value: number): void {
    this.reserve(4);
    this.end = this.bytes.writeUInt32BE(value, this.end);
  }

  uint32LE(value: number): void {
    this.reserve(4);
    this.end = this.bytes.writeUInt32LE(value, this.end);
  }

  /**
   * Writes a varint (LEB128): seven bits per byte, the lowest first.
   *
   * @throws RangeError unless it is a whole number from 0 to 2^53 - 1
   */
  uint(value: number): void {
    if (!Number.isSafeInteger(value) || value < 0) {
      throw new RangeError(`${value} is not a whole number from 0 to 2^53 - 1`);
    }
    this.reserve(8);
    let rest = value;
    // Bit operations are much faster than divisions, but see only the lowest 32 bits.
    if (rest >= 0x8000_0000) {
      const low = rest | 0;
      for (let at = 0; at < 4; at += 1) this.bytes[this.end + at] = (low >>> (7 * at)) | 0x80;
      this.end += 4;
      rest = Math.floor(rest / 2 ** 28);
    }
    while (rest >= 0x80) {
      this.bytes[this.end] = (rest & 0x7f) | 0x80;
      this.end += 1;
      rest >>>= 7;
    }
    this.bytes[this.end] = rest;
    this.end += 1;
  }

  /** Writes the length and the bytes. */
  data(value: Uint8Array): void {
    this.uint(value.length);
    this.append(value);
  }

  /** Writes the bytes without their length. */
  append(value: Uint8Array): void {
    this.reserve(value.length);
    this.bytes.set(value, this.end);
    this.end += value.length;
  }

  /** Writes a length-prefixed UTF-8 string. */
  text(value: string): void {
    if (value.length < 0x80 && this.shortText(value)) return;
    const size = Buffer.byteLength(value);
    this.uint(size);
    this.utf8(value, size);
  }

  /** Writes the length and a string that has one character per byte. */
  latin1(value: string): void {
    if (value.length < 0x80) {
      this.shortLatin1(value);
      return;
    }
    this.uint(value.length);
    this.reserve(value.length);
    this.end += this.bytes.write(value, this.end, 'latin1');
  }

  /** Writes a string without a length prefix. `sizeBytes` is its length in UTF-8. */
  utf8(value: string, sizeBytes: number): void {
    this.reserve(sizeBytes);
    this.end += this.bytes.write(value, this.end);
  }

  /** Replaces the four bytes at `at`. */
  setUint32LE(at: number, value: number): void {
    this.bytes.writeUInt32LE(value, at);
  }

  /** Removes all bytes after the first `length` ones. */
  truncate(length: number): void {
    this.end = length;
  }

  /** Removes all bytes, and releases the buffer if it has grown large. */
  clear(): void {
    this.end = 0;
    if (this.bytes.length > KEPT_BYTES_MAX) this.bytes = Buffer.allocUnsafe(this.initialBytes);
  }

  /** Removes all bytes, and keeps the buffer. */
  restart(): void {
    this.end = 0;
  }

  /** Returns what was written, as a view that is valid until the next write. */
  view(): Buffer {
    return this.bytes.subarray(0, this.end);
  }

  /** Returns a copy of what was written. The writer is empty afterwards. */
  copyOut(): Buffer {
    const copy = Buffer.allocUnsafe(this.end);
    this.bytes.copy(copy, 0, 0, this.end);
    this.end = 0;
    return copy;
  }

  /** Fast path for short ASCII strings, which avoids a native call. Returns false for any other string. */
  private shortText(value: string): boolean {
    const { length } = value;
    this.reserve(1 + length);
    const { bytes, end } = this;
    bytes[end] = length;
    for (let at = 0; at < length; at += 1) {
      const unit = value.charCodeAt(at);
      if (unit >= 0x80) return false;
      bytes[end + 1 + at] = unit;
    }
    this.end = end + 1 + length;
    return true;
  }

  private shortLatin1(value: string): void {
    const { length } = value;
    this.reserve(1 + length);
    const { bytes, end } = this;
    bytes[end] = length;
    for (let at = 0; at < length; at += 1) bytes[end + 1 + at] = value.charCodeAt(at);
    this.end = end + 1 + length;
  }

  private reserve(size: number): void {
    if (this.end + size <= this.bytes.length) return;
    const grown = Buffer.allocUnsafe(Math.max(this.bytes.length * 2, this.end + size));
    this.bytes.copy(grown, 0, 0, this.end);
    this.bytes = grown;
  }
}

/** Returns how many bytes {@link ByteWriter.uint} writes. */
export function uintBytes(value: number): number {
  let bytes = 1;
  for (let scale = 0x80; value >= scale; scale *= 0x80) bytes += 1;
  return bytes;
}

/**
 * Copies `source[start, end)` to `target` at `at`, which must have enough space and must not overlap the source.
 * Short ranges are copied in a loop, because `Buffer.copy` first allocates a view.
 */
export function copyBytes(source: Buffer, start: number, end: number, target: Uint8Array, at: number): void {
  if (end - start > SHORT_BYTES) source.copy(target, at, start, end);
  else for (let from = start, to = at; from < end; from++, to++) target[to] = source[from] as number;
}

const KEPT_BYTES_MAX = 64 * 1024;

const SHORT_BYTES = 24;

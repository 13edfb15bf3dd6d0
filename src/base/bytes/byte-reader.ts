/** Thrown when bytes do not contain the expected value. Codecs catch it, and report which message is malformed. */
export class MalformedBytes extends Error {}

/**
 * Reads what a `ByteWriter` wrote. Every method throws `MalformedBytes` when the expected value is not there. Lengths are checked before
 * anything is allocated.
 */
export class ByteReader {
  private readonly bytes: Buffer;
  private at = 0;

  constructor(bytes: Uint8Array) {
    this.bytes = Buffer.isBuffer(bytes) ? bytes : Buffer.from(bytes.buffer, bytes.byteOffset, bytes.byteLength);
  }

  get isAtEnd(): boolean {
    return this.at === this.bytes.length;
  }

  byte(): number {
    const value = this.bytes[this.at];
    if (value === undefined) throw endsEarly();
    this.at += 1;
    return value;
  }

  uint16BE(): number {
    return this.bytes.readUInt16BE(this.skip(2));
  }

  uint32BE(): number {
    return this.bytes.readUInt32BE(this.skip(4));
  }

  /** Reads a varint. Only its shortest form is accepted, so that equal values have equal bytes. */
  uint(): number {
    let value = 0;
    let scale = 1;
    for (;;) {
      const byte = this.byte();
      value += (byte & 0x7f) * scale;
      if (!Number.isSafeInteger(value)) throw new MalformedBytes('a number is too large');
      if (byte < 0x80) {
        if (byte === 0 && scale > 1) throw new MalformedBytes('a number is not in its shortest form');
        return value;
      }
      scale *= 0x80;
    }
  }

  /** Reads length-prefixed bytes. Returns a view: copy it to keep it. */
  data(): Uint8Array {
    const start = this.skip(this.uint());
    return this.bytes.subarray(start, this.at);
  }

  /** Reads a length-prefixed UTF-8 string. */
  text(): string {
    return this.utf8(this.uint());
  }

  utf8(sizeBytes: number): string {
    const start = this.skip(sizeBytes);
    return this.bytes.toString('utf8', start, this.at);
  }

  /** Reads length-prefixed bytes as a string with one character per byte. */
  latin1(): string {
    const start = this.skip(this.uint());
    return this.bytes.toString('latin1', start, this.at);
  }

  /**
   * Reads a count, then that many items with `read`. An item takes at least 1 byte, so a bogus count costs no memory.
   */
  list<T>(read: (reader: ByteReader) => T): T[] {
    const count = this.uint();
    if (count > this.bytes.length - this.at) throw new MalformedBytes('a count is too large');
    const items: T[] = [];
    for (let left = count; left > 0; left -= 1) items.push(read(this));
    return items;
  }

  end(): void {
    if (!this.isAtEnd) throw new MalformedBytes('bytes follow the end');
  }

  /** Returns where the skipped bytes begin. */
  private skip(sizeBytes: number): number {
    const start = this.at;
    if (sizeBytes > this.bytes.length - start) throw endsEarly();
    this.at = start + sizeBytes;
    return start;
  }
}

function endsEarly(): MalformedBytes {
  return new MalformedBytes('the bytes end early');
}

import { LIMITS } from '../../base/index.js';
import type { SessionStamp } from '../protocol/command.js';
import { COMMAND_CODES, REQUEST_VERSION, SESSION_FLAG } from '../protocol/command-codec.js';
import { finishHash, hashUnit, KEY_HASH_BASIS } from './versions/key-table.js';
import type { EncodedPut } from './versions/version-store.js';

/**
 * Decodes the most frequent kind of command without an allocation: a user's put in a session, with a short ASCII key,
 * without a lease and without `returnPrevious`. `read` returns false for everything else, malformed bytes included,
 * which is left to `decodeRequest`.
 *
 * The reader is reused. It doubles as the session stamp and the encoded put, valid until the next `read`.
 */
export class PutReader implements SessionStamp, EncodedPut {
  id = 0;
  sequence = 0;
  acknowledged = 0;
  /** The buffer that contains the command. */
  bytes: Buffer = NOTHING;
  keyStart = 0;
  keyEnd = 0;
  keyHash = 0;
  valueStart = 0;
  valueEnd = 0;
  private at = 0;
  private end = 0;

  /** Reads the command in `bytes`, from offset `from` to `to`. Returns false for another kind of command. */
  read(bytes: Buffer, from: number, to: number): boolean {
    if (to - from < 2 || bytes[from] !== REQUEST_VERSION || bytes[from + 1] !== SESSION_FLAG) return false;
    this.bytes = bytes;
    this.at = from + 2;
    this.end = to;
    this.id = this.uint();
    this.sequence = this.uint();
    this.acknowledged = this.uint();
    if (this.id < 1 || this.sequence < 1 || this.acknowledged < 0 || this.byte() !== PUT_CODE) return false;
    return this.readKey(bytes) && this.readRest(bytes);
  }

  private readKey(bytes: Buffer): boolean {
    const size = this.uint();
    const start = this.at;
    const end = start + size;
    if (size < 1 || size > KEY_BYTES_MAX || end > this.end) return false;
    // Rejects bytes above 0x7f, which are not ASCII, and 0, with which the cluster's keys begin.
    let hash = KEY_HASH_BASIS;
    for (let at = start; at < end; at += 1) {
      const byte = bytes[at] as number;
      if ((byte - 1) >>> 0 >= 0x7f) return false;
      hash = hashUnit(hash, byte);
    }
    this.keyStart = start;
    this.keyEnd = end;
    this.keyHash = finishHash(hash);
    this.at = end;
    return true;
  }

  private readRest(bytes: Buffer): boolean {
    const size = this.uint();
    this.valueStart = this.at;
    this.valueEnd = this.at + size;
    if (size < 0 || size > LIMITS.kvValueBytesMax || this.valueEnd + 2 !== this.end) return false;
    // The lease and `returnPrevious` have to be 0.
    return bytes[this.valueEnd] === 0 && bytes[this.valueEnd + 1] === 0;
  }

  /** The next byte; -1 at the end. */
  private byte(): number {
    if (this.at >= this.end) return -1;
    this.at += 1;
    return this.bytes[this.at - 1] as number;
  }

  /** The next number; -1 when there is none, it is too large, or it is not in its shortest form. */
  private uint(): number {
    let value = 0;
    for (let scale = 1; scale < 2 ** 56; scale *= 0x80) {
      const byte = this.byte();
      if (byte < 0) return -1;
      value += (byte & 0x7f) * scale;
      if (byte < 0x80) return (byte === 0 && scale > 1) || value > Number.MAX_SAFE_INTEGER ? -1 : value;
    }
    return -1;
  }
}

const NOTHING = Buffer.alloc(0);
const PUT_CODE = COMMAND_CODES.indexOf('put');
/** For longer keys, which are rare, the general decoder is faster than looking at each byte here. */
const KEY_BYTES_MAX = 256;

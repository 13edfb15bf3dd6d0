/**
 * The packed format is an extension of MessagePack, and valid only as the whole payload of a REQUEST, REPLY or MESSAGE frame:
 * `| c9 | length u32 | 70 | size u32 | offset of the text u32 | value | text |`.
 *
 * JavaScript is slow per character, and a native call per string is no faster. So the characters of all short strings
 * form one text, which is converted in one call, and an object may refer to the keys of an earlier one. Nothing outlasts
 * a message on either side.
 *
 * The *text* is the UTF-8 of all keys and strings that are written as `a0` to `bf` or `d9`, in the order in which they occur. Its offset
 * counts from `c9`. The value is MessagePack with these changes:
 *
 * - `a0` to `bf`, or `d9 · u8`: a string of the next 0 to 31, or 0 to 255, UTF-16 code units of the text. A longer string or key is an
 *   ordinary str 32 (`db`).
 * - `de · u16 count · keys · values`: a map whose keys are strings other than `__proto__`. Before the values are read, the keys of the
 *   n-th such map, counted from 0, are put into slot n mod 32. All slots are empty at the start of a message.
 * - `c1 · u8 slot · values`: a map with the keys that are in that slot before its values are read.
 * - Invalid are fixmap, map 32, str 16, ext 16, ext 32, float 32, uint 64, unmarked int 64, and all marks except those of `Set`, `Map`
 *   and `bigint`. Every `bigint` is therefore a marked int 64, also beyond ±2^53.
 *
 * The weights and limits of ordinary messages apply, but empty arrays and maps count as nesting too. The *size* is the length of the whole
 * message, plus `1 + number of keys + UTF-8 bytes of the keys` for each `c1` map; any other size is rejected. It counts against
 * `messageBytesMax`, credit and memory limits, and a compressed payload declares it.
 *
 * This is `[{ id: 1, to: 'Zoë' }, { id: 2, to: 'Al' }]`:
 *
 * ```
 *   c9 00 00 00 1e 70               extension with 30 bytes of data
 *   00 00 00 2b                     size: 36 + 1 + 2 + 4
 *   00 00 00 1a                     offset of the text
 *   92                              array of 2
 *   de 00 02 a2 a2 01 a3            keys "id" and "to", then 1 and "Zoë"
 *   c1 00 02 a2                     keys of slot 0, then 2 and "Al"
 *   69 64 74 6f 5a 6f c3 ab 41 6c   "idtoZoëAl"
 * ```
 */

export const EXTENSION_TYPE = 0x70;

/** Offsets from the start of a message. */
export const OFFSET = { LENGTH: 1, TYPE: 5, SIZE: 6, TEXT: 10, VALUE: 14 } as const;

/** The first bytes of values. Unless a comment says otherwise, they are those of MessagePack. */
export const TOKEN = {
  FIX_ARRAY: 0x90,
  /** Plus the number of UTF-16 code units to take from the text. */
  FIX_TEXT: 0xa0,
  NIL: 0xc0,
  /** An object with the keys of an earlier one: the slot of that shape as a u8, then the values. */
  SAME_SHAPE: 0xc1,
  FALSE: 0xc2,
  TRUE: 0xc3,
  BIN_8: 0xc4,
  BIN_16: 0xc5,
  BIN_32: 0xc6,
  EXT_8: 0xc7,
  EXT_32: 0xc9,
  FLOAT_64: 0xcb,
  UINT_8: 0xcc,
  UINT_16: 0xcd,
  UINT_32: 0xce,
  INT_8: 0xd0,
  INT_16: 0xd1,
  INT_32: 0xd2,
  INT_64: 0xd3,
  FIX_EXT_1: 0xd4,
  FIX_EXT_4: 0xd6,
  FIX_EXT_8: 0xd7,
  /** Followed by the number of UTF-16 code units to take from the text, as a u8. */
  TEXT_8: 0xd9,
  STR_32: 0xdb,
  ARRAY_16: 0xdc,
  ARRAY_32: 0xdd,
  /** An object: the number of keys as a u16, the keys, then the values. Its shape takes the next slot. */
  NEW_SHAPE: 0xde,
  NEGATIVE_FIX_INT: 0xe0,
} as const;

export const UNDEFINED_TYPE = 0;
export const TIMESTAMP_TYPE = 0xff;

/** The slots are filled round-robin. */
export const SHAPE_SLOTS = 32;

/** The keys of an object, in their order. */
export class Shape {
  readonly keys: readonly string[];
  readonly hasSparseKeys: boolean;
  private knownSavedBytes = 0;

  constructor(keys: readonly string[], hasSparseKeys = false) {
    this.keys = keys;
    this.hasSparseKeys = hasSparseKeys;
  }

  /** What a reference to this shape saves, and so adds to the message's size. */
  get savedBytes(): number {
    this.knownSavedBytes ||= 1 + this.keys.length + Buffer.byteLength(this.keys.join(''));
    return this.knownSavedBytes;
  }
}

export function isPacked(bytes: Buffer, start: number, end: number): boolean {
  return bytes[start] === TOKEN.EXT_32 && end - start > OFFSET.VALUE && bytes[start + OFFSET.TYPE] === EXTENSION_TYPE;
}

/**
 * The size with which the message in `bytes[start, end)` counts against limits. That of a packed message includes the keys
 * that it omits, so that packing does not let a peer fill more memory. The decoder verifies it.
 */
export function messageSize(bytes: Buffer, start: number, end: number): number {
  return isPacked(bytes, start, end) ? Math.max(end - start, bytes.readUInt32BE(start + OFFSET.SIZE)) : end - start;
}

/**
 * The largest size of a packed message that is certain to have at most `bytesMax` bytes as MessagePack. There, the header
 * of a string may be longer, by at most 1 byte for every 32 of the string.
 */
export function packedSizeMax(bytesMax: number): number {
  return Math.floor((bytesMax * 32) / 33);
}

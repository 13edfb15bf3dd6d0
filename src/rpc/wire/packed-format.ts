/**
 * The packed format (book: wire protocol, "Packed messages") is an extension of MessagePack:
 * `| c9 | length u32 | 70 | size u32 | offset of the text u32 | value | text |`.
 *
 * JavaScript is slow per character, and a native call per string is no faster. So the characters of all short strings
 * form one text, which is converted in one call, and an object may refer to the keys of an earlier one. Nothing outlasts
 * a message on either side.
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

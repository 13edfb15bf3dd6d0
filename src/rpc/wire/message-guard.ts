/**
 * Validates MessagePack bytes before they are decoded (MessagePack specification, "Formats"). The decoder alone would
 * build `Error`, `RegExp`, `Set`, typed-array and record objects from extension types, recurse to any depth, and
 * allocate an array of the announced length.
 *
 * The check neither recurses nor allocates. It accepts a single value that fills the bytes exactly, is nested no deeper
 * than `LIMITS.messageDepthMax`, weighs at most `LIMITS.messageElementsMax`, has only strings and integers as
 * map keys, and no extension type but -1 (timestamp), 0 (undefined) and the marks before their kind of value.
 */
import { LIMITS } from '../../base/index.js';
import type { MessageFault } from './faults.js';
import { isTypedArrayMark, MARK } from './marks.js';
import { collectionWeight, numberKeyWeight, objectWeight, WEIGHT } from './weights.js';

const SCALAR = 0;
const BYTES = 1;
const ARRAY = 2;
const MAP = 3;
const EXTENSION = 4;
const RESERVED = 5;

/**
 * Tables by the first byte of a value: its shape, how many bytes its scalar or its length field has, the length if the first
 * byte contains it, and whether the value may be a map key.
 */
const shapes = new Uint8Array(256);
const widths = new Uint8Array(256);
const inlineLengths = new Uint8Array(256);
const mayBeKey = new Uint8Array(256);
fillTables();

/** For each level of nesting: how many values are still to come (a pair of a map is two), and what it is. */
const remaining = new Float64Array(LIMITS.messageDepthMax + 1);
const containers = new Uint8Array(LIMITS.messageDepthMax + 1);
const IN_ARRAY = 0;
/** A map of MessagePack or a marked array, which becomes an object. */
const IN_OBJECT = 1;
const IN_SET = 2;
const IN_MAP = 3;
const IN_STRING = 4;
/** For each level that is the content of a `Set` or `Map`: the number of entries. */
const entries = new Float64Array(LIMITS.messageDepthMax + 1);

/** Returns a fault of the message in `bytes[start, end)`, or `undefined` when it may be decoded. */
// biome-ignore lint/complexity/noExcessiveCognitiveComplexity: one loop on purpose: it runs for every message received
export function checkMessage(bytes: Uint8Array, start: number, end: number): MessageFault | undefined {
  let at = start;
  let depth = 0;
  let budget = LIMITS.messageElementsMax;
  remaining[0] = 1;
  containers[0] = IN_ARRAY;
  /** What the next array becomes. */
  let next = IN_ARRAY;
  for (;;) {
    while (remaining[depth] === 0) {
      if (depth === 0) return finished(at, end, budget);
      depth--;
    }
    if (at >= end) return 'truncated';
    if (--budget < 0) return 'tooMany';
    const left = remaining[depth] as number;
    remaining[depth] = left - 1;
    const token = bytes[at++] as number;
    const container = containers[depth] as number;
    // In a map an even number of values left means that this one is a key.
    if (container === IN_OBJECT && (left & 1) === 0 && mayBeKey[token] === 0) {
      const isMarkedString = next === IN_STRING || (token === 0xd4 && bytes[at] === MARK.STRING);
      if (!isMarkedString) return at < end ? 'key' : 'truncated';
    }
    if (container === IN_STRING && mayBeKey[token] === 0) return 'extension';

    const shape = shapes[token] as number;
    const width = widths[token] as number;
    if (shape === SCALAR) {
      at += width;
      if ((container === IN_SET || (container === IN_MAP && (left & 1) === 0)) && (token < 0xc0 || token > 0xc3)) {
        const others = entries[depth] as number;
        if (others > LIMITS.messageNumberKeysMax) return 'numbers';
        budget -= numberKeyWeight(others);
      }
    } else if (shape >= EXTENSION) {
      if (shape === RESERVED) return 'reserved';
      next = token === 0xd4 ? markedArray(bytes, at) : IN_ARRAY;
      if (next !== IN_ARRAY || (token === 0xd4 && marksLeaf(bytes, at))) {
        // The value takes the place of its mark.
        remaining[depth] = left;
        at += 2;
        continue;
      }
      const size = extensionBytes(token, bytes, at);
      if (size < 0) return 'extension';
      budget -= WEIGHT.EXTENSION;
      at += size;
    } else {
      const size = width === 0 ? (inlineLengths[token] as number) : lengthField(bytes, at, width);
      at += width;
      if (shape === BYTES) {
        if (mayBeKey[token] === 0) budget -= WEIGHT.BINARY;
        at += size;
      } else if (size === 0) {
        budget -= shape === MAP || next !== IN_ARRAY ? WEIGHT.OBJECT : 0;
        next = IN_ARRAY;
      } else {
        const values = shape === MAP ? 2 * size : size;
        // Each value takes at least one byte, so a count above the number of remaining bytes is invalid.
        if (values > end - at) return 'truncated';
        if (depth === LIMITS.messageDepthMax) return 'tooDeep';
        if (shape === MAP || next === IN_OBJECT) budget -= objectWeight(values / 2);
        depth++;
        remaining[depth] = values;
        containers[depth] = shape === MAP ? IN_OBJECT : next;
        if (next !== IN_ARRAY) {
          if ((next === IN_MAP || next === IN_OBJECT) && values % 2 === 1) return 'extension';
          entries[depth] = next === IN_MAP ? values / 2 : values;
          if (next !== IN_OBJECT) budget -= collectionWeight(values);
          next = IN_ARRAY;
        }
      }
    }
    if (at > end) return 'truncated';
  }
}

function finished(at: number, end: number, budget: number): MessageFault | undefined {
  if (budget < 0) return 'tooMany';
  return at === end ? undefined : 'trailing';
}

/** Reads a big-endian length. Bytes past the end count as zero; the caller detects that the message is truncated. */
function lengthField(bytes: Uint8Array, at: number, width: number): number {
  let value = 0;
  for (let i = 0; i < width; i++) value = value * 256 + (bytes[at + i] ?? 0);
  return value;
}

/** Returns what the array after the mark at `at` becomes, and `IN_ARRAY` when there is no mark or no array. */
function markedArray(bytes: Uint8Array, at: number): number {
  if (bytes[at + 1] !== 0 || shapes[bytes[at + 2] ?? 0] !== ARRAY) return IN_ARRAY;
  switch (bytes[at]) {
    case MARK.SET:
      return IN_SET;
    case MARK.MAP:
      return IN_MAP;
    case MARK.OBJECT:
      return IN_OBJECT;
    case MARK.STRING:
      return IN_STRING;
    default:
      return IN_ARRAY;
  }
}

/** Whether there is the mark of a bigint before an int 64, or that of a typed array before a bin. */
function marksLeaf(bytes: Uint8Array, at: number): boolean {
  if (bytes[at + 1] !== 0) return false;
  const token = bytes[at + 2] ?? 0;
  return bytes[at] === MARK.BIGINT
    ? token === 0xd3
    : isTypedArrayMark(bytes[at] as number) && token >= 0xc4 && token <= 0xc6;
}

/** Returns how many bytes follow the first one of an extension, or -1 if it is not allowed. */
function extensionBytes(token: number, bytes: Uint8Array, at: number): number {
  const type = bytes[at];
  switch (token) {
    case 0xd4: // fixext 1: undefined
      return type === 0x00 && bytes[at + 1] === 0x00 ? 2 : -1;
    case 0xd6: // fixext 4: timestamp 32
      return type === 0xff ? 5 : -1;
    case 0xd7: // fixext 8: timestamp 64
      return type === 0xff ? 9 : -1;
    case 0xc7: // ext 8: timestamp 96, whose length comes before its type
      return type === 12 && bytes[at + 1] === 0xff ? 14 : -1;
    default:
      return -1;
  }
}

function fillTables(): void {
  const set = (from: number, to: number, shape: number, width: number, key = 0, inlineMask = 0) => {
    for (let token = from; token <= to; token++) {
      shapes[token] = shape;
      widths[token] = width;
      mayBeKey[token] = key;
      inlineLengths[token] = token & inlineMask;
    }
  };
  set(0x00, 0x7f, SCALAR, 0, 1); // positive fixint
  set(0x80, 0x8f, MAP, 0, 0, 0x0f);
  set(0x90, 0x9f, ARRAY, 0, 0, 0x0f);
  set(0xa0, 0xbf, BYTES, 0, 1, 0x1f); // fixstr
  set(0xc0, 0xc0, SCALAR, 0); // nil
  set(0xc1, 0xc1, RESERVED, 0);
  set(0xc2, 0xc3, SCALAR, 0); // false, true
  set(0xc7, 0xc9, EXTENSION, 0);
  set(0xd4, 0xd8, EXTENSION, 0); // fixext
  set(0xe0, 0xff, SCALAR, 0, 1); // negative fixint
  for (let i = 0; i < 3; i++) {
    set(0xc4 + i, 0xc4 + i, BYTES, 2 ** i); // bin
    set(0xd9 + i, 0xd9 + i, BYTES, 2 ** i, 1); // str
  }
  set(0xca, 0xca, SCALAR, 4); // float 32
  set(0xcb, 0xcb, SCALAR, 8); // float 64
  for (let i = 0; i < 4; i++) {
    set(0xcc + i, 0xcc + i, SCALAR, 2 ** i, 1); // uint
    set(0xd0 + i, 0xd0 + i, SCALAR, 2 ** i, 1); // int
  }
  for (let i = 1; i < 3; i++) {
    set(0xdb + i, 0xdb + i, ARRAY, 2 ** i);
    set(0xdd + i, 0xdd + i, MAP, 2 ** i);
  }
}

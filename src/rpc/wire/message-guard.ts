/**
 * Validates MessagePack bytes before they are decoded (MessagePack specification, "Formats"). The decoder alone would
 * build `Error`, `RegExp`, `Set`, typed-array and record objects from extension types, recurse to any depth, and
 * allocate an array of the announced length.
 *
 * The check neither recurses nor builds values. It accepts a single value that fills the bytes exactly, is nested no deeper
 * than `LIMITS.messageDepthMax`, weighs at most `LIMITS.messageElementsMax`, has only strings and integers as
 * map keys, and no extension type but -1 (timestamp), 0 (undefined) and the marks before their kind of value.
 */
import { copyBytes, DENSE_SLOTS_MAX, LIMITS } from '../../base/index.js';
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
/** For each level that is a map: its offset, and the integer key above which it is still to be listed as sparse. */
const mapStarts = new Uint32Array(LIMITS.messageDepthMax + 1);
const denseKeyMaxes = new Float64Array(LIMITS.messageDepthMax + 1);

/** What the last {@link checkMessage} has found. */
export const findings = {
  /** The offsets of the maps with sparse integer keys. */
  sparseMaps: [] as number[],
  weight: 0,
  textBytes: 0,
  /** What numeric keys add to the weight for a receiver that does not check them. */
  numbersWeight: 0,
  /** The size of the largest collection with numeric keys. */
  numberEntries: 0,
};

/** Returns a fault of the message in `bytes[start, end)`, or `undefined` if it may be decoded. `toEnd` weighs all of a heavy one. */
// biome-ignore lint/complexity/noExcessiveCognitiveComplexity: one loop on purpose: it runs for every message received
export function checkMessage(bytes: Uint8Array, start: number, end: number, toEnd = false): MessageFault | undefined {
  let at = start;
  let depth = 0;
  let budget = LIMITS.messageElementsMax;
  resetFindings();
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
    if (--budget < 0 && !toEnd) return 'tooMany';
    const left = remaining[depth] as number;
    remaining[depth] = left - 1;
    const token = bytes[at++] as number;
    const container = containers[depth] as number;
    // In a map an even number of values left means that this one is a key.
    if (container === IN_OBJECT && (left & 1) === 0) {
      const isMarkedString = next === IN_STRING || (token === 0xd4 && bytes[at] === MARK.STRING);
      if (mayBeKey[token] === 0 && !isMarkedString) return at < end ? 'key' : 'truncated';
      if (integerKey(token, bytes, at) > (denseKeyMaxes[depth] as number)) {
        findings.sparseMaps.push(mapStarts[depth] as number);
        denseKeyMaxes[depth] = Number.POSITIVE_INFINITY;
      }
    }
    if (container === IN_STRING && mayBeKey[token] === 0) return 'extension';

    const shape = shapes[token] as number;
    const width = widths[token] as number;
    if (shape === SCALAR) {
      at += width;
      if ((container === IN_SET || (container === IN_MAP && (left & 1) === 0)) && (token < 0xc0 || token > 0xc3)) {
        budget -= weighNumberKey(entries[depth] as number);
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
      const size = lengthOf(token, bytes, at);
      at += width;
      if (shape === BYTES) {
        if (mayBeKey[token] === 0) budget -= WEIGHT.BINARY;
        else findings.textBytes += size;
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
        mapStarts[depth] = at - width - 1;
        denseKeyMaxes[depth] = shape === MAP ? DENSE_SLOTS_MAX * size : Number.POSITIVE_INFINITY;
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

function resetFindings(): void {
  if (findings.sparseMaps.length > 0) findings.sparseMaps = [];
  findings.textBytes = 0;
  findings.numbersWeight = 0;
  findings.numberEntries = 0;
}

function weighNumberKey(entryCount: number): number {
  const weight = Math.min(numberKeyWeight(entryCount), WEIGHT.CHECKED_KEY);
  findings.numbersWeight += numberKeyWeight(entryCount) - weight;
  findings.numberEntries = Math.max(findings.numberEntries, entryCount);
  return weight;
}

function finished(at: number, end: number, budget: number): MessageFault | undefined {
  findings.weight = LIMITS.messageElementsMax - budget;
  if (budget < 0) return 'tooMany';
  return at === end ? undefined : 'trailing';
}

/** Copies a checked message, with a marked array for each of its sparse maps. msgpackr has no hook for building objects. */
export function markSparseMaps(bytes: Buffer, start: number, end: number): Buffer {
  const head = Buffer.of(0xd4, MARK.SPARSE, 0, 0xdd, 0, 0, 0, 0);
  const copy = Buffer.allocUnsafe(end - start + head.length * findings.sparseMaps.length);
  let from = start;
  let to = 0;
  for (const at of findings.sparseMaps.sort((a, b) => a - b)) {
    const token = bytes[at] as number;
    head.writeUInt32BE(2 * lengthOf(token, bytes, at + 1), 4);
    copyBytes(bytes, from, at, copy, to);
    copy.set(head, to + at - from);
    to += at - from + head.length;
    from = at + 1 + (widths[token] as number);
  }
  return copy.subarray(0, to + bytes.copy(copy, to, from, end));
}

/** An upper bound of the integer that a key stands for, and 0 for a name. A marked string may stand for any. */
function integerKey(token: number, bytes: Uint8Array, at: number): number {
  if (shapes[token] !== BYTES) return shapes[token] === SCALAR ? lengthOf(token, bytes, at) : 2 ** 32;
  const start = at + (widths[token] as number);
  const end = start + lengthOf(token, bytes, at);
  let value = 0;
  for (let i = start; i < end; i++) {
    const digit = (bytes[i] ?? 0) - 0x30;
    if (digit < 0 || digit > 9 || i - start === 10) return 0;
    value = 10 * value + digit;
  }
  return value;
}

/** Reads a length or an unsigned integer. Bytes past the end count as zero; the caller detects that the message is truncated. */
function lengthOf(token: number, bytes: Uint8Array, at: number): number {
  const width = widths[token] as number;
  let value = inlineLengths[token] as number;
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
  set(0x00, 0x7f, SCALAR, 0, 1, 0x7f); // positive fixint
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

/**
 * Encodes a list of byte strings. The numbers are little-endian:
 *
 * ```
 *   u32 count · count times ( u32 bytes · bytes )
 * ```
 */
export function encodeByteList(items: readonly Uint8Array[]): Buffer {
  let bytes = BYTE_LIST_HEAD_BYTES;
  for (const item of items) bytes += LIST_LENGTH_BYTES + item.length;
  const list = Buffer.allocUnsafe(bytes);
  let at = list.writeUInt32LE(items.length, 0);
  for (const item of items) at = writeListItem(list, at, item);
  return list;
}

/** Writes an item to offset `at` of a list. Returns the offset of the next item. */
export function writeListItem(list: Buffer, at: number, item: Uint8Array): number {
  const start = list.writeUInt32LE(item.length, at);
  list.set(item, start);
  return start + item.length;
}

/** Returns the items as views of `list`, or `undefined` when `list` is not a valid list. */
export function decodeByteList(list: Uint8Array): Uint8Array[] | undefined {
  const count = byteListCount(list);
  if (count === undefined) return undefined;
  const items: Uint8Array[] = [];
  let at = BYTE_LIST_HEAD_BYTES;
  for (let left = count; left > 0; left -= 1) {
    const end = listItemEnd(list, at);
    items.push(list.subarray(at + LIST_LENGTH_BYTES, end));
    at = end;
  }
  return items;
}

/** Returns the number of items, or `undefined` when `list` is not a valid list. */
export function byteListCount(list: Uint8Array): number | undefined {
  if (list.length < BYTE_LIST_HEAD_BYTES) return undefined;
  const count = uint32(list, 0);
  let at = BYTE_LIST_HEAD_BYTES;
  for (let left = count; left > 0; left -= 1) {
    if (at + LIST_LENGTH_BYTES > list.length) return undefined;
    at = listItemEnd(list, at);
  }
  return at === list.length ? count : undefined;
}

/** Returns where an item of a valid list ends. Its length is at `at`, and its bytes follow the length. */
export function listItemEnd(list: Uint8Array, at: number): number {
  return at + LIST_LENGTH_BYTES + uint32(list, at);
}

/** Returns a list of the `count` items between `start` and `end` of another list. */
export function partOfByteList(list: Uint8Array, count: number, start: number, end: number): Buffer {
  const part = Buffer.allocUnsafe(BYTE_LIST_HEAD_BYTES + end - start);
  part.writeUInt32LE(count, 0);
  part.set(list.subarray(start, end), BYTE_LIST_HEAD_BYTES);
  return part;
}

/** Reads a number without creating a `DataView` for the array. */
function uint32(bytes: Uint8Array, at: number): number {
  const low = (bytes[at] ?? 0) | ((bytes[at + 1] ?? 0) << 8) | ((bytes[at + 2] ?? 0) << 16);
  return low + (bytes[at + 3] ?? 0) * 0x100_0000;
}

/** Returns how many bytes a list of `count` items needs in addition to the items. */
export function byteListOverhead(count: number): number {
  return BYTE_LIST_HEAD_BYTES + LIST_LENGTH_BYTES * count;
}

/** Offset of the first item of a list. */
export const BYTE_LIST_HEAD_BYTES = 4;
/** Bytes of the length that precedes each item. */
export const LIST_LENGTH_BYTES = 4;

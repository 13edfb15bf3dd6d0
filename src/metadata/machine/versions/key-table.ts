import { isSingleKey, type KeyRange } from '../../protocol/key-value.js';
import { HashIndex } from './hash-index.js';
import { bytesAt, intsAt, NO_ROW, RowPages } from './row-pages.js';
import { compareKeys, SortedMap } from './sorted-map.js';

/**
 * The keys that have versions. Each key has a number, which is its row with its oldest and newest version.
 *
 * ```
 *   ints    0 newest version · 1 oldest version · 2 bytes of the key · 3 bytes of the name in this row
 *   bytes   16 ... 55 the name, if it fits; otherwise int 3 is 0
 * ```
 */
export class KeyTable {
  private rows = new RowPages();
  private ordered = new SortedMap<string, number>(compareKeys);
  private readonly byHash = new HashIndex();
  private readonly names: string[] = [];
  private nameBytes = 0;

  /** The number of a key; `NO_ROW` for one without versions. */
  find(name: string): number {
    const { byHash, names } = this;
    const hash = hashOfName(name);
    for (let key = byHash.first(hash); key !== NO_ROW; key = byHash.next()) if (names[key] === name) return key;
    return byHash.wasExhaustive ? NO_ROW : (this.ordered.get(name) ?? NO_ROW);
  }

  /**
   * The number of an ASCII key in `bytes`, from offset `from` to `to`; adds the key if it is new. A put of an existing
   * key allocates no string.
   *
   * @param hash as `hashOfName` computes it
   */
  findOrAdd(bytes: Buffer, from: number, to: number, hash: number): number {
    const { byHash } = this;
    for (let key = byHash.first(hash); key !== NO_ROW; key = byHash.next()) {
      if (this.isName(key, bytes, from, to)) return key;
    }
    const { wasExhaustive } = byHash;
    const name = bytes.toString('latin1', from, to);
    return (wasExhaustive ? undefined : this.ordered.get(name)) ?? this.add(name, hash);
  }

  /** Adds a key that has no number, and returns its number. The caller has to give it a version. */
  add(name: string, hash = hashOfName(name)): number {
    const key = this.rows.allocate();
    const { ints, bytes } = this.rows.writable(key);
    const at = intsAt(key);
    const size = name.length;
    const isInline = size <= NAME_BYTES_MAX;
    ints[at + NEWEST] = NO_ROW;
    ints[at + OLDEST] = NO_ROW;
    ints[at + KEY_BYTES] = size;
    ints[at + NAME_BYTES] = isInline ? size : 0;
    if (isInline) for (let i = 0; i < size; i += 1) bytes[bytesAt(key) + NAME + i] = name.charCodeAt(i);
    this.names[key] = name;
    this.nameBytes += size;
    this.byHash.add(hash, key);
    this.ordered.set(name, key);
    return key;
  }

  delete(key: number): void {
    const name = this.nameOf(key);
    this.names[key] = '';
    this.nameBytes -= name.length;
    this.rows.writable(key).ints[intsAt(key) + NAME_BYTES] = 0;
    this.byHash.delete(hashOfName(name), key);
    this.ordered.delete(name);
    this.rows.release(key);
  }

  /** The numbers of all keys are below this one. */
  get numbersEnd(): number {
    return this.rows.end;
  }

  /** Off-heap memory in bytes. */
  get bytes(): number {
    return this.rows.bytes;
  }

  /** Approximate heap size of the names, including their index entries. */
  get heapBytes(): number {
    return this.nameBytes + this.ordered.size * NAME_HEAP_BYTES;
  }

  nameOf(key: number): string {
    return this.names[key] as string;
  }

  /** The first byte of the name. */
  firstByteOf(key: number): number {
    const { ints, bytes } = this.rows.page(key);
    const isInline = (ints[intsAt(key) + NAME_BYTES] as number) > 0;
    return isInline ? (bytes[bytesAt(key) + NAME] as number) : this.nameOf(key).charCodeAt(0);
  }

  /** Length of the key in bytes, as it counts for the size of the store. */
  bytesOf(key: number): number {
    return this.rows.page(key).ints[intsAt(key) + KEY_BYTES] as number;
  }

  newestOf(key: number): number {
    return this.rows.page(key).ints[intsAt(key) + NEWEST] as number;
  }

  oldestOf(key: number): number {
    return this.rows.page(key).ints[intsAt(key) + OLDEST] as number;
  }

  setNewest(key: number, version: number): void {
    this.rows.writable(key).ints[intsAt(key) + NEWEST] = version;
  }

  setOldest(key: number, version: number): void {
    this.rows.writable(key).ints[intsAt(key) + OLDEST] = version;
  }

  /** Names and numbers in key order. */
  entries(): IterableIterator<[string, number]> {
    return this.ordered.entries();
  }

  /** Calls `visit` for the numbers of a range in key order, while it returns true. */
  visit(range: KeyRange, visit: (key: number) => boolean): void {
    if (isSingleKey(range)) {
      const key = this.find(range.from);
      if (key !== NO_ROW) visit(key);
    } else if (range.to === undefined || range.from < range.to) this.ordered.visit(range.from, range.to, visit);
  }

  /** A read-only point-in-time copy. It supports {@link entries}, and versions and bytes of keys. */
  copy(): KeyTable {
    const copy = new KeyTable();
    copy.rows = this.rows.copy();
    copy.ordered = this.ordered.copy();
    return copy;
  }

  /** Whether `key` has the ASCII name in `bytes`, from offset `from` to `to`. A deleted key has no name. */
  private isName(key: number, bytes: Buffer, from: number, to: number): boolean {
    const page = this.rows.page(key);
    const size = page.ints[intsAt(key) + NAME_BYTES] as number;
    if (size === 0) return isText(this.names[key] as string, bytes, from, to);
    if (size !== to - from) return false;
    // Compare with the name in the row, which is loaded for the versions anyway. The string would be another cache
    // miss.
    const start = bytesAt(key) + NAME;
    for (let at = 0; at < size; at += 1) if (page.bytes[start + at] !== bytes[from + at]) return false;
    return true;
  }
}

function isText(name: string, bytes: Buffer, from: number, to: number): boolean {
  if (name.length !== to - from) return false;
  for (let at = 0; at < name.length; at += 1) if (name.charCodeAt(at) !== bytes[from + at]) return false;
  return true;
}

/**
 * A hash of a key's name (FNV-1a), the same for a string and for its bytes if it is ASCII: begin with `KEY_HASH_BASIS`,
 * pass each code unit to `hashUnit`, and the result to `finishHash`.
 */
export function hashOfName(name: string): number {
  let hash = KEY_HASH_BASIS;
  for (let at = 0; at < name.length; at += 1) hash = hashUnit(hash, name.charCodeAt(at));
  return finishHash(hash);
}

export function hashUnit(hash: number, unit: number): number {
  return Math.imul(hash ^ unit, 0x0100_0193);
}

/** The low bits of the hash depend on the low bits of the name alone, so higher ones are mixed into them. */
export function finishHash(hash: number): number {
  return hash ^ (hash >>> 15);
}

const NEWEST = 0;
const OLDEST = 1;
const KEY_BYTES = 2;
const NAME_BYTES = 3;
/** Where the name begins among the bytes of a row. */
const NAME = 16;
const NAME_BYTES_MAX = 40;
/** Measured with a million keys. */
const NAME_HEAP_BYTES = 96;

export const KEY_HASH_BASIS = 0x811c_9dc5;

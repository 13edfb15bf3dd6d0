import { NO_ROW } from './row-pages.js';

/**
 * An open-addressing hash index from 32-bit hashes to numbers, stored in typed arrays. With a million string keys, a
 * JavaScript `Map` is several times slower and blocks the event loop for 100 ms when it grows. Hashes can collide, so
 * the caller compares the items that the numbers identify.
 *
 * ```
 *   part     hash >>> 26; each grows independently
 *   pairs    hash and number of each slot, interleaved; the number is negative in a free slot
 *   slot     linear probing from hash & mask
 * ```
 *
 * An attacker can choose colliding names, so a search stops after a fixed number of probes and is then inconclusive.
 */
export class HashIndex {
  /** Whether the last search that returned `NO_ROW` has seen all numbers with its hash. */
  wasExhaustive = true;
  private readonly parts = Array.from({ length: 1 << PART_BITS }, newPart);
  private pairs: Int32Array = NOTHING;
  private mask = 0;
  private hash = 0;
  private at = 0;
  private left = 0;
  private isWhole = true;

  /** Begins a search. Returns the first number with this hash, or `NO_ROW`. */
  first(hash: number): number {
    const part = this.parts[hash >>> PART_SHIFT] as IndexPart;
    this.pairs = part.pairs;
    this.mask = part.pairs.length / 2 - 1;
    this.isWhole = part.isWhole;
    this.hash = hash;
    this.at = hash & this.mask;
    this.left = PROBES_MAX;
    return this.next();
  }

  /** The next number with the hash of the last `first`, or `NO_ROW`. */
  next(): number {
    const { pairs, mask, hash } = this;
    while (this.left > 0) {
      const slot = this.at * 2;
      const number = pairs[slot + 1] as number;
      this.left -= 1;
      this.at = (this.at + 1) & mask;
      if (number === NO_ROW) {
        this.wasExhaustive = this.isWhole;
        return NO_ROW;
      }
      if (pairs[slot] === hash && number !== DELETED) return number;
    }
    this.wasExhaustive = false;
    return NO_ROW;
  }

  /** Adds a number that is not there. */
  add(hash: number, number: number): void {
    const part = this.parts[hash >>> PART_SHIFT] as IndexPart;
    if (part.pairs === EMPTY || part.used * 4 >= part.pairs.length) grow(part);
    put(part, hash, number);
  }

  delete(hash: number, number: number): void {
    const { pairs } = this.parts[hash >>> PART_SHIFT] as IndexPart;
    const mask = pairs.length / 2 - 1;
    for (let left = PROBES_MAX, at = hash & mask; left > 0; left -= 1, at = (at + 1) & mask) {
      if (pairs[at * 2 + 1] !== number) continue;
      pairs[at * 2 + 1] = DELETED;
      return;
    }
  }
}

interface IndexPart {
  pairs: Int32Array;
  /**
   * Number of occupied slots, including tombstones. At least half of the slots are free, which keeps searches short.
   */
  used: number;
  /** False once a number could not be inserted. Misses in this part are then always inconclusive. */
  isWhole: boolean;
}

function newPart(): IndexPart {
  return { pairs: EMPTY, used: 0, isWhole: true };
}

function put(part: IndexPart, hash: number, number: number): void {
  const { pairs } = part;
  const mask = pairs.length / 2 - 1;
  for (let left = PROBES_MAX, at = hash & mask; left > 0; left -= 1, at = (at + 1) & mask) {
    const present = pairs[at * 2 + 1] as number;
    if (present >= 0) continue;
    if (present === NO_ROW) part.used += 1;
    pairs[at * 2] = hash;
    pairs[at * 2 + 1] = number;
    return;
  }
  part.isWhole = false;
}

/** Rehashes a part, doubling its size or only dropping its tombstones. */
function grow(part: IndexPart): void {
  const { pairs } = part;
  let count = 0;
  for (let at = 1; at < pairs.length; at += 2) if ((pairs[at] as number) >= 0) count += 1;
  part.pairs = new Int32Array(count * 8 > pairs.length ? pairs.length * 2 : pairs.length).fill(NO_ROW);
  part.used = 0;
  for (let at = 0; at < pairs.length; at += 2) {
    if ((pairs[at + 1] as number) >= 0) put(part, pairs[at] as number, pairs[at + 1] as number);
  }
}

const PART_BITS = 6;
const PART_SHIFT = 32 - PART_BITS;
const SLOTS_MIN = 16;
/** Maximum number of probes per search. Only deliberately colliding hashes need that many. */
const PROBES_MAX = 64;
const DELETED = -2;
const NOTHING = new Int32Array(0);
/** Shared by all parts until their first insertion. Never written to. */
const EMPTY = new Int32Array(SLOTS_MIN * 2).fill(NO_ROW);

import { NO_ROW } from './row-pages.js';

/**
 * Finds numbers by a hash of 32 bits, in typed arrays: with a million strings as keys, a JavaScript map takes several
 * times as long, and stops the event loop for 100 ms when it grows. The caller compares what the numbers stand for,
 * because different things may have the same hash.
 *
 * ```
 *   part     hash >>> 26; each grows by itself
 *   pairs    hash and number of each place, one after the other; a number is below 0 in a free place
 *   place    the first free one from hash & mask on
 * ```
 *
 * Somebody can choose names with the same hash. So a search ends after some places, and then the index is not sure.
 */
export class HashIndex {
  /** Whether the last search that returned `NO_ROW` has seen all numbers with its hash. */
  isSure = true;
  private readonly parts = Array.from({ length: 1 << PART_BITS }, newPart);
  private pairs: Int32Array = NOTHING;
  private mask = 0;
  private hash = 0;
  private at = 0;
  private left = 0;
  private isWhole = true;

  /** Begins a search. Returns the first number with this hash, or `NO_ROW`. */
  first(hash: number): number {
    const part = this.parts[hash >>> PART_SHIFT] as Part;
    this.pairs = part.pairs;
    this.mask = part.pairs.length / 2 - 1;
    this.isWhole = part.isWhole;
    this.hash = hash;
    this.at = hash & this.mask;
    this.left = PLACES_MAX;
    return this.next();
  }

  /** The next number with the hash of the last `first`, or `NO_ROW`. */
  next(): number {
    const { pairs, mask, hash } = this;
    while (this.left > 0) {
      const place = this.at * 2;
      const number = pairs[place + 1] as number;
      this.left -= 1;
      this.at = (this.at + 1) & mask;
      if (number === NO_ROW) {
        this.isSure = this.isWhole;
        return NO_ROW;
      }
      if (pairs[place] === hash && number !== DELETED) return number;
    }
    this.isSure = false;
    return NO_ROW;
  }

  /** Adds a number that is not there. */
  add(hash: number, number: number): void {
    const part = this.parts[hash >>> PART_SHIFT] as Part;
    if (part.pairs === EMPTY || part.used * 4 >= part.pairs.length) grow(part);
    put(part, hash, number);
  }

  delete(hash: number, number: number): void {
    const { pairs } = this.parts[hash >>> PART_SHIFT] as Part;
    const mask = pairs.length / 2 - 1;
    for (let left = PLACES_MAX, at = hash & mask; left > 0; left -= 1, at = (at + 1) & mask) {
      if (pairs[at * 2 + 1] !== number) continue;
      pairs[at * 2 + 1] = DELETED;
      return;
    }
  }
}

interface Part {
  pairs: Int32Array;
  /** The places with a number or a deleted one. At least half of the places are free, so that searches are short. */
  used: number;
  /** False when a number found no place. Searches in this part are never sure then. */
  isWhole: boolean;
}

function newPart(): Part {
  return { pairs: EMPTY, used: 0, isWhole: true };
}

function put(part: Part, hash: number, number: number): void {
  const { pairs } = part;
  const mask = pairs.length / 2 - 1;
  for (let left = PLACES_MAX, at = hash & mask; left > 0; left -= 1, at = (at + 1) & mask) {
    const present = pairs[at * 2 + 1] as number;
    if (present >= 0) continue;
    if (present === NO_ROW) part.used += 1;
    pairs[at * 2] = hash;
    pairs[at * 2 + 1] = number;
    return;
  }
  part.isWhole = false;
}

/** Makes room in a part: for twice as many numbers, or by leaving out those that were deleted. */
function grow(part: Part): void {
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
const PLACES_MIN = 16;
/** A search looks at this many places at most. If the hashes are not chosen by somebody, none needs as many. */
const PLACES_MAX = 64;
const DELETED = -2;
const NOTHING = new Int32Array(0);
/** All parts share these places until their first number is added. Nothing is written to them. */
const EMPTY = new Int32Array(PLACES_MIN * 2).fill(NO_ROW);

import { assert } from './assert.js';
import { mixBits } from './hash-id.js';
import type { Random } from './random.js';

/**
 * A seeded pseudo-random generator: xoshiro128** 1.1 (Blackman and Vigna, "Scrambled linear pseudorandom number
 * generators", ACM TOMS 2021). The same seed gives the same numbers on every machine and Node.js version, so that
 * simulations replay.
 *
 * Do not use it for keys, tokens or anything else that an attacker must not guess. The system's generator is for those.
 */
export class Prng implements Random {
  /** The seed that the generator was created with. Print it, so that a failed run can be reproduced. */
  readonly seed: string;
  private readonly state: Uint32Array;

  constructor(seed: string | number) {
    this.seed = String(seed);
    this.state = expandSeed(this.seed);
  }

  /** Returns a uniform integer in [0, 2^32). */
  next(): number {
    const s = this.state as unknown as PrngState;
    const result = Math.imul(rotateLeft(Math.imul(s[1], 5), 7), 9) >>> 0;
    const shifted = s[1] << 9;
    s[2] ^= s[0];
    s[3] ^= s[1];
    s[1] ^= s[2];
    s[0] ^= s[3];
    s[2] ^= shifted;
    s[3] = rotateLeft(s[3], 11);
    return result;
  }

  /** Returns a number that is uniform in [0, 1), with 53 bits of resolution. */
  float(): number {
    return this.bits53() / 2 ** 53;
  }

  /**
   * Returns a uniform integer in [0, bound) for a whole `bound` of 1 to 2^53. Draws that would make small results more likely
   * are rejected and redrawn.
   */
  int(bound: number): number {
    assert(Number.isSafeInteger(bound - 1) && bound >= 1, 'a whole bound of 1 to 2^53');
    const isWide = bound > 2 ** 32;
    const range = isWide ? 2 ** 53 : 2 ** 32;
    const fair = range - (range % bound);
    for (;;) {
      const drawn = isWide ? this.bits53() : this.next();
      if (drawn < fair) return drawn % bound;
    }
  }

  /** Returns true with the given probability, from 0 (never) to 1 (always). Always draws a number. */
  chance(probability: number): boolean {
    return this.float() < probability;
  }

  bytes(size: number): Uint8Array {
    const filled = new Uint8Array(size);
    for (let at = 0; at < size; at += 4) {
      const word = this.next();
      for (let i = 0; i < 4 && at + i < size; i += 1) filled[at + i] = word >>> (8 * i);
    }
    return filled;
  }

  /** Shuffles in place (Fisher and Yates; every order is equally likely) and returns the same array. */
  shuffle<T>(items: T[]): T[] {
    for (let last = items.length - 1; last > 0; last -= 1) {
      const other = this.int(last + 1);
      const moved = items[last] as T;
      items[last] = items[other] as T;
      items[other] = moved;
    }
    return items;
  }

  /**
   * Returns a generator for one part of a simulation. It depends only on the seed of this generator and on `name`, not on
   * the numbers drawn so far. A part that draws more numbers therefore does not change those of the others.
   */
  fork(name: string): Prng {
    return new Prng(`${this.seed}/${name}`);
  }

  private bits53(): number {
    const high = this.next() >>> 5;
    const low = this.next() >>> 6;
    return high * 2 ** 26 + low;
  }
}

type PrngState = [number, number, number, number];

/**
 * Hashes the UTF-16 units of the seed four times with FNV-1a, each time from another start value, and finishes each hash
 * with the finalizer of MurmurHash3.
 */
function expandSeed(seed: string): Uint32Array {
  const state = new Uint32Array(4);
  for (let word = 0; word < 4; word += 1) {
    let hash = 0x811c9dc5 ^ Math.imul(word + 1, 0x9e3779b9);
    for (let at = 0; at < seed.length; at += 1) hash = Math.imul(hash ^ seed.charCodeAt(at), 0x01000193);
    state[word] = mixBits(hash);
  }
  // From a state of all zeros, xoshiro would return only zeros.
  if (state.every((word) => word === 0)) state[0] = 1;
  return state;
}

function rotateLeft(word: number, by: number): number {
  return (word << by) | (word >>> (32 - by));
}

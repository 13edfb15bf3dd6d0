import type { Prng } from '../../../base/index.js';

/**
 * The order in which members are probed: round robin, shuffled again for each round (SWIM, section 4.3). Each member is
 * therefore probed at least once in 2N - 1 probes. The shuffle (Fisher and Yates) does one step per probe:
 *
 * ```
 *   [ probed in this round | still to come, in any order ]
 *                          ^ cursor
 * ```
 */
export class ProbeOrder {
  private slots = new Uint32Array(16);
  private length = 0;
  private cursor = 0;

  get size(): number {
    return this.length;
  }

  /** Adds a member to the part of the round that is still to come. */
  add(slot: number): void {
    if (this.length === this.slots.length) {
      const grown = new Uint32Array(this.slots.length * 2);
      grown.set(this.slots);
      this.slots = grown;
    }
    this.slots[this.length] = slot;
    this.length += 1;
  }

  /** O(N); it is called only when a member is forgotten. */
  remove(slot: number): void {
    const at = this.slots.subarray(0, this.length).indexOf(slot);
    if (at < 0) return;
    let hole = at;
    if (hole < this.cursor) {
      this.cursor -= 1;
      this.slots[hole] = this.slots[this.cursor] as number;
      hole = this.cursor;
    }
    this.length -= 1;
    this.slots[hole] = this.slots[this.length] as number;
  }

  /**
   * The next member for which `isEligible` holds, or -1 when there is none. Members that it skips are not probed in
   * this round.
   */
  next(random: Prng, isEligible: (slot: number) => boolean): number {
    for (let tried = 0; tried < this.length; tried += 1) {
      if (this.cursor >= this.length) this.cursor = 0;
      const drawn = this.cursor + random.int(this.length - this.cursor);
      const slot = this.slots[drawn] as number;
      this.slots[drawn] = this.slots[this.cursor] as number;
      this.slots[this.cursor] = slot;
      this.cursor += 1;
      if (isEligible(slot)) return slot;
    }
    return -1;
  }

  /**
   * Fills `picked` with up to `count` distinct random members for which `isEligible` holds. In a large cluster the
   * number of attempts is bounded, so there may be fewer than `count` when most members are not eligible.
   */
  pick(count: number, random: Prng, isEligible: (slot: number) => boolean, picked: number[]): void {
    picked.length = 0;
    if (this.length <= SCAN_MAX) {
      this.pickByScan(count, random, isEligible, picked);
      return;
    }
    for (let tries = count * TRIES_PER_PICK; tries > 0 && picked.length < count; tries -= 1) {
      const slot = this.slots[random.int(this.length)] as number;
      if (isEligible(slot) && !picked.includes(slot)) picked.push(slot);
    }
  }

  /** Reservoir sampling (Vitter 1985, algorithm R). */
  private pickByScan(count: number, random: Prng, isEligible: (slot: number) => boolean, picked: number[]): void {
    let seen = 0;
    for (let at = 0; at < this.length; at += 1) {
      const slot = this.slots[at] as number;
      if (!isEligible(slot)) continue;
      seen += 1;
      if (picked.length < count) {
        picked.push(slot);
        continue;
      }
      const position = random.int(seen);
      if (position < count) picked[position] = slot;
    }
  }
}

const SCAN_MAX = 24;
const TRIES_PER_PICK = 10;

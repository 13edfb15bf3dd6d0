import type { Prng } from '../../../src/base/index.js';

/** The inputs that have taken a branch first, or more often than all inputs before them. */
export class Corpus {
  readonly inputs: Uint8Array[] = [];
  private readonly counters: Uint8Array;
  private readonly words: Uint32Array;
  /** For each branch, a bit for each range of counts that was seen. */
  private readonly seen: Uint8Array;
  private branches = 0;

  /** @param counters how often the last input has taken each branch. The length is a multiple of four. */
  constructor(counters: Uint8Array) {
    this.counters = counters;
    this.words = new Uint32Array(counters.buffer, counters.byteOffset, counters.length / 4);
    this.seen = new Uint8Array(counters.length);
  }

  /** How many branches were taken. */
  get branchCount(): number {
    return this.branches;
  }

  /** Keeps the last input if its counters show something new. */
  offer(input: Uint8Array): void {
    if (this.learn()) this.inputs.push(input);
  }

  /** Chooses an input at random. Half of the time it is a recent one, whose mutations are the least explored. */
  pick(random: Prng): Uint8Array {
    const { length } = this.inputs;
    const first = random.chance(0.5) ? Math.max(0, length - RECENT) : 0;
    return this.inputs[first + random.int(length - first)] as Uint8Array;
  }

  private learn(): boolean {
    const { counters, words, seen } = this;
    let isNew = false;
    for (let word = 0; word < words.length; word += 1) {
      if (words[word] === 0) continue;
      for (let at = 4 * word; at < 4 * word + 4; at += 1) {
        const range = RANGES[counters[at] as number] as number;
        const known = seen[at] as number;
        if ((known | range) === known) continue;
        if (known === 0) this.branches += 1;
        seen[at] = known | range;
        isNew = true;
      }
    }
    return isNew;
  }
}

const RECENT = 32;
/** The ranges of AFL: 1, 2, 3, 4-7, 8-15, 16-31, 32-127 and 128-255 times. Each is a bit. */
const RANGES = Uint8Array.from({ length: 256 }, (_, count) => {
  const range = [128, 32, 16, 8, 4, 3, 2, 1].findIndex((from) => count >= from);
  return range === -1 ? 0 : 1 << (7 - range);
});

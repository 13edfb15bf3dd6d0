import { randomBytes, randomFillSync, randomInt } from 'node:crypto';
import type { Random } from '../base/index.js';

/** The operating system's secure random generator. It is unpredictable, so it also provides keys and connection ids. */
export const systemRandom: Random = {
  float: () => nextWord() / WORD_VALUES,
  int: (bound) => {
    if (!(Number.isInteger(bound) && bound >= 1 && bound <= WORD_VALUES)) return randomInt(bound);
    // Words past the last whole multiple of `bound` would favour the small results.
    const limit = WORD_VALUES - (WORD_VALUES % bound);
    let word = nextWord();
    while (word >= limit) word = nextWord();
    return word % bound;
  },
  bytes: (size) => randomBytes(size),
};

const WORD_VALUES = 2 ** 32;

/** Load balancers draw a number per worker for every call, so the words are fetched in batches. */
const words = new Uint32Array(1024);
let wordsLeft = 0;

function nextWord(): number {
  if (wordsLeft === 0) wordsLeft = randomFillSync(words).length;
  wordsLeft -= 1;
  return words[wordsLeft] as number;
}

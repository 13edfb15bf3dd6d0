export const KEY_COUNT = 10_000;
export const VALUE = Buffer.alloc(256, 0x61);

/**
 * The number of a key, less than {@link KEY_COUNT}. Keys are 8 bytes long.
 */
export type BenchKey = number;

export function textOf(key: BenchKey): string {
  return TEXTS[key] as string;
}

/** Returns a function that goes through all keys in a scattered order, repeatedly. `seed` determines the first one. */
export function keySequence(seed: number): () => BenchKey {
  let next = (seed * 3_331) % KEY_COUNT;
  return () => {
    next = (next + STRIDE) % KEY_COUNT;
    return next;
  };
}

const TEXTS: readonly string[] = Array.from({ length: KEY_COUNT }, (_, i) => `k${String(i).padStart(7, '0')}`);
/** Has no common divisor with the number of keys, so that the sequence reaches all of them. */
const STRIDE = 7_919;

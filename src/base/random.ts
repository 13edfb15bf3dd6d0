/** A source of random numbers: the operating system's generator, or a `Prng` in simulations. */
export interface Random {
  /** Returns a number that is uniform in [0, 1), with 32 bits of resolution or more. */
  float(): number;
  /** Returns a uniform integer in [0, bound). */
  int(bound: number): number;
  /** Returns `size` random bytes. */
  bytes(size: number): Uint8Array;
}

/** Returns up to `countMax` randomly chosen items, in random order. */
export function sample<T>(items: readonly T[], countMax: number, random: Random): T[] {
  const left = [...items];
  const count = Math.min(countMax, left.length);
  return Array.from({ length: count }, () => left.splice(random.int(left.length), 1)[0] as T);
}

/**
 * Chooses among the variants of a slow test. The gate has time for one, and sets `SAMPLE_SEED` to its seed. Without that
 * variable, all variants run.
 */
export function sample<T>(variants: readonly T[], seed = process.env.SAMPLE_SEED ?? ''): readonly T[] {
  if (seed === '') return variants;
  if (!/^\d{1,9}$/.test(seed)) throw new Error(`SAMPLE_SEED must be a whole number of up to 9 digits, not "${seed}"`);
  return variants.filter((_, index) => index === Number(seed) % variants.length);
}

/** The number of different hashes. */
export const HASHES = 2 ** 32;

/**
 * A 32-bit hash of a text: FNV-1a over its UTF-16 units, finished with {@link mix32}. Collisions are easy to construct
 * on purpose.
 */
export function hash32(text: string): number {
  let hash = 0x811c9dc5;
  for (let index = 0; index < text.length; index += 1) {
    hash = Math.imul(hash ^ text.charCodeAt(index), 0x01000193);
  }
  return mix32(hash);
}

/** The finalizer of MurmurHash3: every input bit changes every output bit with a probability of about a half. */
export function mix32(value: number): number {
  let mixed = value;
  mixed = Math.imul(mixed ^ (mixed >>> 16), 0x85ebca6b);
  mixed = Math.imul(mixed ^ (mixed >>> 13), 0xc2b2ae35);
  return (mixed ^ (mixed >>> 16)) >>> 0;
}

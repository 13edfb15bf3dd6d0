/** The number of different hashes. */
export const HASHES = 2 ** 32;

/**
 * A 32-bit hash of an id or key: FNV-1a, then the finalizer of MurmurHash3. Not cryptographic. All releases must agree on
 * it, because gossip digests and the worker of a `hashKey` depend on it.
 */
export function hashId(id: string): number {
  let hash = 0x811c9dc5;
  for (let at = 0; at < id.length; at += 1) hash = Math.imul(hash ^ id.charCodeAt(at), 0x01000193);
  return mixBits(hash);
}

/** The 32-bit finalizer of MurmurHash3: each bit of the input changes half of the output's bits on average. */
export function mixBits(word: number): number {
  let hash = word ^ (word >>> 16);
  hash = Math.imul(hash, 0x85ebca6b);
  hash ^= hash >>> 13;
  hash = Math.imul(hash, 0xc2b2ae35);
  return (hash ^ (hash >>> 16)) >>> 0;
}

/**
 * Throws if a `Set` or `Map` of these keys would be slow to build. V8 hashes numbers without a secret seed, so a sender can choose
 * keys that share a bucket. Counting collisions at each size of the growing table, unlike timing it, has one result on all nodes.
 */
export function rejectCollidingKeys(keys: readonly unknown[]): void {
  const hashes = keys.filter((key) => typeof key === 'number' || typeof key === 'bigint').map(hashOf);
  for (let buckets = 32; buckets < hashes.length; buckets *= 2) {
    const lengths = new Uint32Array(buckets);
    let collisions = 0;
    // A table grows at 2 keys per bucket. Ordinary keys then have 2 collisions per bucket, and 6 times that is allowed.
    for (const hash of hashes.slice(0, 2 * buckets)) {
      const bucket = hash & (buckets - 1);
      const length = lengths[bucket] ?? 0;
      collisions += length;
      lengths[bucket] = length + 1;
    }
    if (collisions > 12 * buckets)
      throw new TypeError(`a Set or Map has ${hashes.length} keys with colliding hashes or many repeats`);
  }
}

/** V8's `Object::GetSimpleHash` and `ComputeUnseededHash`. */
export function hashOf(key: number | bigint): number {
  if (typeof key === 'bigint') return longHash(key < 0n ? -key : key);
  FLOAT.setFloat64(0, key);
  if (key !== (key | 0)) return Number.isNaN(key) ? -1 : longHash(FLOAT.getBigUint64(0));
  let hash = ~key + (key << 15);
  hash = Math.imul(hash ^ (hash >>> 12), 5);
  hash = Math.imul(hash ^ (hash >>> 4), 2_057);
  return hash ^ (hash >>> 16);
}

/** V8's `ComputeLongHash`. */
function longHash(bits: bigint): number {
  let hash = BigInt.asUintN(64, (bits << 18n) - bits - 1n);
  hash = BigInt.asUintN(64, (hash ^ (hash >> 31n)) * 21n);
  hash = BigInt.asUintN(64, (hash ^ (hash >> 11n)) * 65n);
  return Number(BigInt.asUintN(30, hash ^ (hash >> 22n)));
}

const FLOAT = new DataView(new ArrayBuffer(8));

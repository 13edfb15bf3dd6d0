/** The number of shards of each actor type. It is part of the stored format, as is {@link shardOfKey}. */
export const SHARDS = 256;

/** FNV-1a over the UTF-16 code units, folded to 8 bits. Workers that disagreed about it would give a key two owners. */
export function shardOfKey(key: string): number {
  let hash = 0x811c9dc5;
  for (let index = 0; index < key.length; index += 1) hash = Math.imul(hash ^ key.charCodeAt(index), 0x01000193);
  hash ^= hash >>> 16;
  return (hash ^ (hash >>> 8)) & (SHARDS - 1);
}

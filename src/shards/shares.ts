/** What one worker must do to balance the shards. */
export interface SharePlan {
  /** The number of shards that it should own. */
  readonly share: number;
  /** The free shards that it should claim. */
  readonly claims: readonly number[];
  /** Whether every worker owns exactly its share. */
  readonly isSettled: boolean;
}

/**
 * Divides the shards evenly. Members with the same view claim different shards.
 *
 * @param members their leases; the first ones get the remainder
 * @param owners the lease of each shard's owner, which may not be a member any more
 */
export function planFor(self: number, members: readonly number[], owners: readonly (number | undefined)[]): SharePlan {
  const free: number[] = [];
  const counts = new Map<number, number>();
  for (const [shard, owner] of owners.entries()) {
    if (owner === undefined) free.push(shard);
    else counts.set(owner, (counts.get(owner) ?? 0) + 1);
  }
  let own: Omit<SharePlan, 'isSettled'> = { share: 0, claims: [] };
  let isSettled = members.includes(self);
  for (const [index, member] of members.entries()) {
    const share = shareOf(index, members.length, owners.length);
    const lacking = share - (counts.get(member) ?? 0);
    const claims = free.splice(0, Math.max(0, lacking));
    if (member === self) own = { share, claims };
    if (lacking !== 0) isSettled = false;
  }
  return { ...own, isSettled };
}

/** The number of shards that the member at `index` should own. */
export function shareOf(index: number, memberCount: number, shardCount: number): number {
  return Math.floor(shardCount / memberCount) + (index < shardCount % memberCount ? 1 : 0);
}

import type { Owners } from '../shards/index.js';

/** What a shard's owner must have: a method that was called, or the version of a stored state. */
export interface ShardNeed {
  readonly method?: string | undefined;
  readonly version?: number | undefined;
}

/** What actors add to the keys under `owners/`. The `version` of a member or a claim is that of the worker's code. */
export interface ActorFields extends ShardNeed {
  /** The methods of a member. */
  readonly methods?: readonly string[];
}

/** Shards that are divided among the same members. */
export interface ShardGroup {
  /** Their leases. The oldest come first and get the remainder, so that shards move only to a member that joins. */
  readonly members: readonly number[];
  readonly shards: number[];
}

/** Groups the shards by the members that meet their needs. Outside a rolling deploy, there is one group. */
export function groupsOf(owners: Owners<ActorFields>): ShardGroup[] {
  const all = owners.membersByAge();
  const groups = new Map<string, ShardGroup>();
  for (let shard = 0; shard < owners.shardCount; shard += 1) {
    const need = owners.notes.get(needName(shard));
    const able = need === undefined ? all : all.filter((member) => meets(member, need));
    const name = able.length === all.length ? '' : able.map(({ lease }) => lease).join();
    const group = groups.get(name) ?? { members: (name === '' ? all : able).map(({ lease }) => lease), shards: [] };
    groups.set(name, group);
    group.shards.push(shard);
  }
  return [...groups.values()];
}

/** A member that lists no methods is assumed to have them all. */
export function meets(member: ActorFields, { method, version = 1 }: ShardNeed): boolean {
  return (member.version ?? 1) >= version && (method === undefined || member.methods?.includes(method) !== false);
}

/** The name of the note with a shard's need. */
export function needName(shard: number): string {
  return `needs/${shard}`;
}

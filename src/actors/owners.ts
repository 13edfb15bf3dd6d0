import { unsupportedFormat } from '../base/index.js';
import type { MetadataEntry } from '../metadata/index.js';
import { SHARDS } from './definition/index.js';

/** What a shard's owner must have: a method that was called, or the version of a stored state. */
export interface ShardNeed {
  readonly method?: string | undefined;
  readonly version?: number | undefined;
}

/** A key under `owners/`. A stored key may lack any of the optional fields. */
export interface OwnerRecord extends ShardNeed {
  readonly key: string;
  readonly lease: number;
  readonly createRevision: number;
  readonly worker: string;
  readonly instance?: string;
  /** The methods of a member. */
  readonly methods?: readonly string[];
  /** Set if the lease is long only to allow for a debugger. */
  readonly isEvictable?: boolean;
}

/** Shards that are divided among the same members. */
export interface ShardGroup {
  /** Their leases, the oldest first. */
  readonly members: readonly number[];
  readonly shards: number[];
}

/** The keys under `owners/` of one actor type. */
export class Owners {
  /** By lease. */
  readonly members = new Map<number, OwnerRecord>();
  /** By shard. */
  readonly claims = new Map<number, OwnerRecord>();
  /** By shard. */
  readonly needs = new Map<number, OwnerRecord>();

  /**
   * Records a put or delete. Returns the shard if the key is a claim.
   *
   * @throws FlotillaError `FORMAT_UNSUPPORTED`
   */
  apply(key: string, entry: MetadataEntry | undefined): number | undefined {
    const [, kind, digits] = /\/owners\/(members|shards|needs)\/(\d+)$/.exec(key) ?? [];
    const number = Number(digits);
    const value = entry?.json<Partial<OwnerRecord> & { format?: number }>() ?? { format: OWNERS_FORMAT };
    if (value.format !== OWNERS_FORMAT) throw unsupportedFormat(`the key ${key}`, value.format ?? 0, OWNERS_FORMAT);
    if (kind !== 'members' && !(number < SHARDS)) return undefined;
    const table = kind === 'shards' ? this.claims : this[kind as 'members' | 'needs'];
    if (entry === undefined) table.delete(number);
    else table.set(number, { worker: '', ...value, key, lease: entry.lease, createRevision: entry.createRevision });
    return kind === 'shards' ? number : undefined;
  }

  /** The member that owns a shard; `undefined` also if the owner is draining. */
  memberOf(shard: number): OwnerRecord | undefined {
    return this.members.get(this.claims.get(shard)?.lease ?? 0);
  }

  /** Groups the shards by the members that meet their needs. Outside a rolling deploy, there is one group. */
  groups(): ShardGroup[] {
    const all = [...this.members.values()].sort((a, b) => a.createRevision - b.createRevision);
    const groups = new Map<string, ShardGroup>();
    for (let shard = 0; shard < SHARDS; shard += 1) {
      const need = this.needs.get(shard);
      const able = need === undefined ? all : all.filter((member) => meets(member, need));
      const name = able.length === all.length ? '' : able.map(({ lease }) => lease).join();
      const group = groups.get(name) ?? { members: (name === '' ? all : able).map(({ lease }) => lease), shards: [] };
      groups.set(name, group);
      group.shards.push(shard);
    }
    return [...groups.values()];
  }
}

/** A member that lists no methods is assumed to have them all. */
export function meets(member: OwnerRecord, { method, version = 1 }: ShardNeed): boolean {
  return (member.version ?? 1) >= version && (method === undefined || member.methods?.includes(method) !== false);
}

export const OWNERS_FORMAT = 1;

import { unsupportedFormat } from '../base/index.js';
import type { Metadata, MetadataEntry } from '../metadata/index.js';

/** A key under `owners/`. A stored key may lack any of the optional fields. */
export interface OwnerRecord {
  readonly key: string;
  readonly lease: number;
  readonly createRevision: number;
  readonly worker: string;
  readonly instance?: string;
  /** Set if the lease is long only to allow for a debugger. */
  readonly isEvictable?: boolean;
}

/** The keys under `owners/` of one service. Each belongs to the lease of its writer, and may have the service's `Fields`. */
export class Owners<Fields = unknown> {
  /** The workers that take shards, by lease. */
  readonly members = new Map<number, OwnerRecord & Fields>();
  /** The owners, by shard. */
  readonly claims = new Map<number, OwnerRecord & Fields>();
  /** What else workers have written about shards, by the rest of the key, such as `needs/7`. */
  readonly notes = new Map<string, OwnerRecord & Fields & { readonly shard: number }>();
  readonly shardCount: number;
  /** The prefix of the keys. */
  readonly prefix: string;
  /** The revision of the store that the tables show. */
  revision = 0;

  /** @param servicePrefix the prefix of all keys of the service */
  constructor(servicePrefix: string, shardCount: number) {
    this.prefix = `${servicePrefix}owners/`;
    this.shardCount = shardCount;
  }

  /** Reads the keys once. @throws RpcError as `Metadata.range`; FlotillaError `FORMAT_UNSUPPORTED` */
  async read(metadata: Metadata, signal?: AbortSignal): Promise<this> {
    const { items, revision } = await metadata.range({ prefix: this.prefix }, { signal });
    for (const entry of items) this.apply(entry.key, entry);
    this.revision = revision;
    return this;
  }

  /**
   * Records a put or delete. Returns the shard if the key is a claim.
   *
   * @throws FlotillaError `FORMAT_UNSUPPORTED`
   */
  apply(key: string, entry: MetadataEntry | undefined): number | undefined {
    const name = key.slice(this.prefix.length);
    const [, kind, digits] = /^(\w+)\/(\d+)(?:\/|$)/.exec(name) ?? [];
    const number = Number(digits);
    const record = entry && recordOf<Fields>(entry);
    if (kind === 'members') update(this.members, number, record);
    else if (!(number < this.shardCount)) return undefined;
    else if (kind === 'shards') update(this.claims, number, record);
    else update(this.notes, name, record && { ...record, shard: number });
    return kind === 'shards' ? number : undefined;
  }

  claimKey(shard: number): string {
    return `${this.prefix}shards/${shard}`;
  }

  /** The member that owns a shard; `undefined` also if the owner is draining. */
  memberOf(shard: number): (OwnerRecord & Fields) | undefined {
    return this.members.get(this.claims.get(shard)?.lease ?? 0);
  }

  /** The workers that are members or have claims, by id, each with its shards in ascending order. */
  holders(): (OwnerRecord & Fields & { readonly shards: number[]; readonly isMember: boolean })[] {
    const records = new Map([...this.claims.values(), ...this.members.values()].map((each) => [each.lease, each]));
    const ascending = [...this.claims.keys()].sort((a, b) => a - b);
    const shards = Map.groupBy(ascending, (shard) => this.claims.get(shard)?.lease);
    return [...records]
      .map(([lease, record]) => ({ ...record, shards: shards.get(lease) ?? [], isMember: this.members.has(lease) }))
      .sort((a, b) => (a.worker < b.worker ? -1 : 1));
  }

  /** The oldest comes first. */
  membersByAge(): (OwnerRecord & Fields)[] {
    return [...this.members.values()].sort((a, b) => a.createRevision - b.createRevision);
  }
}

function recordOf<Fields>(entry: MetadataEntry): OwnerRecord & Fields {
  const { key, lease, createRevision } = entry;
  const value = entry.json<Fields & { format?: number }>();
  if (value.format !== OWNERS_FORMAT) throw unsupportedFormat(`the key ${key}`, value.format ?? 0, OWNERS_FORMAT);
  return { worker: '', ...value, key, lease, createRevision };
}

function update<Key, Value>(table: Map<Key, Value>, key: Key, value: Value | undefined): void {
  if (value === undefined) table.delete(key);
  else table.set(key, value);
}

export const OWNERS_FORMAT = 1;

import * as v from 'valibot';
import { LIMITS, Listeners, type NodeId } from '../../base/index.js';
import {
  type Comparison,
  jsonPut,
  type KeyValue,
  type MetadataStore,
  prefixRange,
  RESERVED_PREFIX,
  readJson,
  singleKey,
  type TxnOp,
  WatchedRecords,
} from '../../metadata/index.js';
import type { GroupId } from '../../raft/index.js';
import { founderClaims } from '../members/member-id-claims.js';

/** Announces that a director was started with a group that has not been bootstrapped. */
export interface GroupAnnouncement {
  readonly node: NodeId;
  /**
   * The director's member id in the metadata group. It identifies the data directory, because a new directory gets a
   * new id.
   */
  readonly member: number;
  readonly dataId: string;
  /** The name of the group on this director. */
  readonly name: string;
}

/** The record of a group that has been bootstrapped. */
export interface BootstrapRecord {
  /** The data ids of the founders, by node. Their member ids are 1 to n, assigned in node name order. */
  readonly founders: Readonly<Record<string, string>>;
}

/**
 * The metadata records of the user's groups. `\0groups/<id>` lists the founders of a bootstrapped group. It is
 * immutable, and is written together with the claims of the founders' data directories to their member ids.
 * `\0groups/<id>/<node>` announces that a director was started with a group that has not been bootstrapped.
 */
export class GroupRecords {
  private readonly metadata: GroupRecordsDependencies;
  private readonly watched: WatchedRecords<StoredGroupRecord>;
  private readonly listeners = new Listeners();

  constructor(metadata: GroupRecordsDependencies) {
    this.metadata = metadata;
    this.watched = new WatchedRecords(metadata, GROUPS_PREFIX, decodeRecord, () => {
      this.listeners.emit();
    });
  }

  /** Returns the record of a bootstrapped group, as far as this director knows. */
  bootstrapRecord(group: number): BootstrapRecord | undefined {
    const found = this.watched.records.get(String(group));
    return found?.type === 'founding' ? found : undefined;
  }

  /** Returns the ids of all groups that were ever bootstrapped. */
  bootstrapped(): GroupId[] {
    return [...this.watched.records].flatMap(([id, { type }]) => (type === 'founding' ? [Number(id) as GroupId] : []));
  }

  /** Returns the ids of groups that were announced but not yet bootstrapped. */
  announced(): number[] {
    const ids = new Set<number>();
    for (const record of this.watched.records.values()) if (record.type === 'announcement') ids.add(record.group);
    return [...ids].filter((id) => this.bootstrapRecord(id) === undefined).sort((a, b) => a - b);
  }

  announcements(group: number): readonly GroupAnnouncement[] {
    return [...this.watched.records.values()].filter((record) => isAnnouncement(record, group));
  }

  /** Calls `listener` while each change is being applied, so it must not throw. Returns a function that removes it. */
  onChange(listener: () => void): () => void {
    return this.listeners.add(listener);
  }

  /**
   * Announces a group, unless it has been bootstrapped or the announcement exists. @throws RpcError as
   * `MetadataStore.execute`
   */
  async announce(group: number, own: GroupAnnouncement): Promise<void> {
    await this.metadata.group.readBarrier('linearizable');
    const known = this.announcements(group).find(({ node }) => node === own.node);
    const { member, dataId, name } = own;
    if (known?.member === member && known.dataId === dataId && known.name === name) return;
    await this.writeOnce([group], [jsonPut(announcementKey(group, own.node), { member, dataId, name })]);
  }

  /**
   * Withdraws announcements of a director that leaves the cluster or was started without the groups. @throws RpcError
   * as `MetadataStore.execute`
   */
  async withdraw(node: NodeId, matches: (group: number) => boolean): Promise<void> {
    await this.metadata.group.readBarrier('linearizable');
    for (const record of [...this.watched.records.values()]) {
      if (record.type !== 'announcement' || record.node !== node || !matches(record.group)) continue;
      const range = singleKey(announcementKey(record.group, node));
      await this.metadata.execute({ type: 'delete', range, returnPrevious: false });
    }
  }

  /**
   * Bootstraps a group with the directors that announced it, unless it is already bootstrapped or one of the
   * announcements has changed.
   *
   * @returns whether this call bootstrapped it
   * @throws RpcError as `MetadataStore.execute`
   */
  async found(group: number, by: readonly GroupAnnouncement[]): Promise<boolean> {
    const compare = by.map(({ node }) => {
      const operand = this.watched.revisionOf(`${group}/${node}`);
      return { target: 'modRevision', key: announcementKey(group, node), operator: '=', operand } as const;
    });
    const founders = Object.fromEntries(by.map(({ node, dataId }) => [node, dataId]));
    const range = prefixRange(`${GROUPS_PREFIX}${group}/`);
    const forget = { type: 'delete', range, returnPrevious: false } as const;
    return await this.writeOnce([group], [...bootstrapOps([group], founders), forget], compare);
  }

  /**
   * Adds the records of groups that were bootstrapped with the cluster, where they are missing. @throws RpcError as
   * `MetadataStore.execute`
   */
  async ensure(groups: readonly number[], founders: Readonly<Record<string, string>>): Promise<void> {
    const isMissing = (group: number) => this.bootstrapRecord(group) === undefined;
    const perTxn = Math.floor(LIMITS.kvTxnOpsMax / (1 + Object.keys(founders).length));
    for (let at = 0; at < groups.length; at += perTxn) {
      const some = groups.slice(at, at + perTxn).filter(isMissing);
      if (some.length === 0 || (await this.writeOnce(some, bootstrapOps(some, founders)))) continue;
      // Another director has written some of the records, usually all.
      await this.metadata.group.readBarrier('linearizable');
      for (const group of some.filter(isMissing)) await this.writeOnce([group], bootstrapOps([group], founders));
    }
  }

  close(): void {
    this.watched.close();
    this.listeners.clear();
  }

  /** Executes `thenOps` if none of the groups has been bootstrapped. @returns whether they were executed */
  private async writeOnce(
    groups: readonly number[],
    thenOps: readonly TxnOp[],
    also: readonly Comparison[] = [],
  ): Promise<boolean> {
    const notBootstrapped = groups.map(
      (group) => ({ target: 'exists', key: GROUPS_PREFIX + group, operand: false }) as const,
    );
    const compare = [...notBootstrapped, ...also];
    const { answer } = await this.metadata.execute({ type: 'txn', compare, thenOps, elseOps: [] });
    return answer.type === 'txn' && answer.succeeded;
  }
}

export type GroupRecordsDependencies = Pick<MetadataStore, 'execute' | 'group' | 'machine' | 'watch'>;

type StoredAnnouncement = GroupAnnouncement & {
  readonly type: 'announcement';
  readonly group: number;
};
type StoredGroupRecord = (BootstrapRecord & { readonly type: 'founding' }) | StoredAnnouncement;

function isAnnouncement(record: StoredGroupRecord, group: number): record is StoredAnnouncement {
  return record.type === 'announcement' && record.group === group;
}

/**
 * The same transaction claims the member ids for the founders' data directories, so that no other directory can claim
 * them.
 */
function bootstrapOps(groups: readonly number[], founders: Readonly<Record<string, string>>): TxnOp[] {
  return groups.flatMap((group) => [jsonPut(GROUPS_PREFIX + group, { founders }), ...founderClaims(group, founders)]);
}

function announcementKey(group: number, node: NodeId): string {
  return `${GROUPS_PREFIX}${group}/${node}`;
}

function decodeRecord({ key, value }: KeyValue): StoredGroupRecord | undefined {
  const [id = '', node] = key.slice(GROUPS_PREFIX.length).split('/');
  return readJson(value, (json): StoredGroupRecord => {
    if (node === undefined) return { type: 'founding', ...v.parse(bootstrapSchema, json) };
    const announced = v.parse(announcementSchema, json);
    return { type: 'announcement', group: Number(id), node: node as NodeId, ...announced };
  });
}

const bootstrapSchema = v.object({ founders: v.record(v.string(), v.string()) });
const announcementSchema = v.object({ member: v.number(), dataId: v.string(), name: v.string() });
const GROUPS_PREFIX = `${RESERVED_PREFIX}groups/`;

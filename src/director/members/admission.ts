import type { AdmissionReply, AdmissionRequest } from '../../admin/index.js';
import { type NodeId, parseAddress, RpcError } from '../../base/index.js';
import { type MetadataStore, rangeOp, singleKey } from '../../metadata/index.js';
import { type DirectorGroups, METADATA_GROUP } from '../groups/director-groups.js';
import type { GroupRecords } from '../groups/records.js';
import type { ClusterRecord } from '../node-record.js';
import type { DirectorAddresses } from './director-addresses.js';
import { claimKey, claimPut, decodeClaim, type MemberIdClaim } from './member-id-claims.js';

export interface AdmissionDependencies {
  readonly groups: DirectorGroups;
  readonly metadata: MetadataStore;
  readonly records: GroupRecords;
  readonly cluster: ClusterRecord;
  readonly addresses: DirectorAddresses;
}

/**
 * Gives newly added directors their member ids, and binds each id to one data directory.
 *
 * A member's votes and acknowledgements are stored in its data directory. The first directory that requests a member id
 * therefore owns it permanently, as recorded in the metadata. If that directory is lost, its replacement is rejected:
 * the director must be removed and added again, which gives it a new id. The founders' claims are recorded before the
 * first director is added.
 */
export class MemberAdmission {
  private readonly deps: AdmissionDependencies;

  constructor(deps: AdmissionDependencies) {
    this.deps = deps;
  }

  /**
   * Returns the member ids of a director that was added, in all groups that run here. With `group`, a running director
   * asks only for that group. A director may start when it is a member of the metadata group, and joins the others
   * automatically.
   *
   * @throws RpcError `MEMBER_UNKNOWN`, `MEMBER_CLAIMED`, `MEMBERSHIP_BUSY`, `NO_LEADER`, `GROUP_UNKNOWN`,
   *   `GROUP_WAITING`
   */
  async admit({ node, dataId, address, group: only }: AdmissionRequest): Promise<AdmissionReply> {
    const { groups, cluster, addresses } = this.deps;
    const members: Record<string, number> = {};
    for (const id of only === undefined ? groups.all.keys() : [METADATA_GROUP, only]) {
      const group = groups.get(id);
      await group.readBarrier('linearizable');
      const { config, configIndex, commit } = group.status();
      // Until the entry is committed, another leader may replace it with one that adds another director under the
      // same id.
      if (configIndex > commit) throw RpcError.of('MEMBERSHIP_BUSY', `group ${id} is changing its members`);
      const member = config.members.find((each) => each.node === node);
      if (member === undefined) {
        if (id !== METADATA_GROUP && id !== only) continue;
        throw RpcError.of(
          'MEMBER_UNKNOWN',
          `${node} is not a member of group ${id}: run \`flotilla member add ${node}\``,
        );
      }
      members[String(id)] = member.id;
    }
    for (const [group, member] of Object.entries(members))
      await this.claim(Number(group), member, { node, dataId }, only);
    addresses.learn(node, parseAddress(address));
    return { clusterId: cluster.id, members, addresses: addresses.toRecord() };
  }

  /**
   * Records the founders' claims. This must happen before the first director is added, and works on any director that
   * knows the founders.
   */
  async claimForFounders(): Promise<void> {
    const { cluster, records } = this.deps;
    const nodes = Object.keys(cluster.founders).sort() as NodeId[];
    if (nodes.length === 0) return;
    for (const [at, node] of nodes.entries()) {
      await this.claim(METADATA_GROUP, at + 1, { node, dataId: cluster.founders[node] ?? '' });
    }
    // This includes groups that do not run here. The claims for later groups were recorded when they were bootstrapped.
    const groups = Object.keys(cluster.members).map(Number);
    await records.ensure(
      groups.filter((id) => id !== METADATA_GROUP),
      cluster.founders,
    );
  }

  /** @param only the group for which a running director asks */
  private async claim(group: number, member: number, claim: MemberIdClaim, only?: number): Promise<void> {
    const { metadata, cluster, records } = this.deps;
    const { node, dataId } = claim;
    // The ids of founders are never given to others, even before their claims are recorded.
    const founder = records.bootstrapRecord(group) === undefined ? cluster.founders[node] : undefined;
    if (founder !== undefined && founder !== dataId && isFounderId(cluster, member)) {
      throw claimed(node, group, member, only);
    }
    const { answer } = await metadata.execute({
      type: 'txn',
      compare: [{ target: 'exists', key: claimKey(group, member), operand: false }],
      thenOps: [claimPut(group, member, claim)],
      elseOps: [rangeOp(singleKey(claimKey(group, member)), { limit: 1 })],
    });
    if (answer.type !== 'txn' || answer.succeeded) return;
    const [found] = answer.replies;
    const item = found?.type === 'range' ? found.items[0] : undefined;
    if (item === undefined || decodeClaim(item.value)?.dataId !== dataId) {
      throw claimed(node, group, member, only);
    }
  }
}

function isFounderId(cluster: ClusterRecord, member: number): boolean {
  return member <= Object.keys(cluster.founders).length;
}

function claimed(node: NodeId, group: number, member: number, only: number | undefined): RpcError {
  const remedy =
    group === only
      ? `run \`flotilla member remove ${node} --group ${group}\`, and it rejoins automatically as a new member`
      : `run \`flotilla member remove ${node}\`, then \`flotilla member add ${node}\``;
  const message = `${node} (member ${member} of group ${group}) has run with another data directory: ${remedy}`;
  return RpcError.of('MEMBER_CLAIMED', message);
}

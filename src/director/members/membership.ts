import {
  decodeMembershipReply,
  type MembershipAction,
  type MembershipReply,
  type MembershipRequest,
} from '../../admin/index.js';
import {
  type Clock,
  forEachConcurrently,
  KeyedSemaphore,
  type Logger,
  type NodeId,
  RpcError,
  retryTransient,
} from '../../base/index.js';
import type { GroupId, MemberChange, MemberId, RaftGroup } from '../../raft/index.js';
import { type DirectorGroups, METADATA_GROUP } from '../groups/director-groups.js';

export interface MembershipDependencies {
  /** This director. */
  readonly node: NodeId;
  readonly groups: Pick<DirectorGroups, 'all' | 'get'>;
  /** Returns the groups that will run here soon. A change waits for them. */
  readonly startingSoon: () => readonly GroupId[];
  /** Returns the groups that this director cannot join without operator intervention. It cannot change them. */
  readonly stuck: () => readonly GroupId[];
  /** Forwards a request to the leader of a group. */
  readonly forward: (
    to: NodeId,
    request: MembershipRequest,
    timeoutMs: number,
    signal: AbortSignal,
  ) => Promise<unknown>;
  readonly clock: Clock;
  readonly logger: Logger;
}

type GroupResult = MembershipReply['groups'][number];

/**
 * Changes the members of the cluster's groups. Any director can be asked, and the leader of each group makes the change
 * for that group. Requests are idempotent: completed changes are skipped, and the reply reports that.
 */
export class ClusterMembership {
  private readonly deps: MembershipDependencies;
  private readonly disconnections = new KeyedSemaphore();

  constructor(deps: MembershipDependencies) {
    this.deps = deps;
  }

  /**
   * @throws RpcError `GROUP_WAITING`, `MEMBERSHIP_INVALID`, `MEMBERSHIP_BUSY`, `MEMBER_NOT_CAUGHT_UP`, `NO_LEADER`,
   * `NOT_LEADER` (only for a forwarded request)
   */
  async change(request: MembershipRequest, timeoutMs: number): Promise<MembershipReply> {
    const deadlineMs = this.deps.clock.nowMs() + timeoutMs;
    const results: GroupResult[] = [];
    const done = new Map<GroupId, GroupResult | undefined>();
    const groups = this.deps.stuck();
    if (groups.length > 0)
      this.deps.logger.warn(
        { ...request, groups },
        'the membership change skips groups that this director has not joined',
      );
    for (;;) {
      const ids = await this.next(request, done, deadlineMs);
      if (ids.length === 0) return { groups: results };
      await forEachConcurrently(ids, CONCURRENT_GROUPS_MAX, async (id) => {
        done.set(id, await this.changeGroup(id, request, deadlineMs));
      });
      for (const result of ids.flatMap((id) => done.get(id) ?? [])) {
        // If only the metadata group needed no change, the request concerned groups that were bootstrapped later.
        if (result.unchanged === undefined || results.length === 0) results.push(result);
      }
    }
  }

  /**
   * Asks the leaders of all affected groups whether they keep a running majority after a removal or demotion, so that
   * no group is changed if one would reject it.
   *
   * @throws RpcError as {@link change}
   */
  async check(request: MembershipRequest, deadlineMs: number): Promise<void> {
    if (request.isForwarded === true || (request.action !== 'remove' && request.action !== 'demote')) return;
    await this.checkGroups(this.groupsOf(request), 'checkLeave', request.node, deadlineMs);
    // A director that has left the metadata group stops, but stays a voter of the others.
    if (request.action === 'remove' && request.group === METADATA_GROUP)
      await this.checkUserGroups(request.node, deadlineMs);
  }

  /**
   * Runs `cutOff`, which disconnects a director. One runs at a time, so that the check of the next sees its effect.
   *
   * @throws RpcError `MEMBERSHIP_INVALID` if a group would lose its majority without that director
   */
  async disconnect(node: NodeId, deadlineMs: number, cutOff: () => Promise<void>): Promise<void> {
    await this.disconnections.run('', async () => {
      await this.checkGroups([METADATA_GROUP], 'checkDisconnect', node, deadlineMs);
      await this.checkUserGroups(node, deadlineMs);
      await cutOff();
    });
  }

  /**
   * Checks one user group for each set of voters that includes `node`. A group that does not answer in half of the time
   * is skipped, because one that is down already must not prevent a change elsewhere.
   */
  private async checkUserGroups(node: NodeId, deadlineMs: number): Promise<void> {
    const { groups, clock, logger } = this.deps;
    const byVoters = new Map<string, GroupId>();
    for (const [id, { group }] of groups.all) {
      if (id === METADATA_GROUP || group.leadership.leader === undefined) continue;
      const voters = this.votersOf(id);
      if (voters.includes(node)) byVoters.set(voters.join(), id);
    }
    const untilMs = (clock.nowMs() + deadlineMs) / 2;
    const check = (id: GroupId): Promise<void> =>
      this.checkGroups([id], 'checkDisconnect', node, untilMs).catch((thrown: unknown) => {
        if (RpcError.from(thrown).reason === 'MEMBERSHIP_INVALID') throw thrown;
        logger.warn({ group: id, director: node }, 'a group did not answer whether it needs a director; skipping it');
      });
    await Promise.all([...byVoters.values()].map(check));
  }

  private votersOf(id: GroupId): NodeId[] {
    const { members, voters } = this.deps.groups.get(id).status().config;
    return members.flatMap((member) => (voters.includes(member.id) ? [member.node] : [])).sort();
  }

  private async checkGroups(ids: GroupId[], action: MembershipAction, node: NodeId, deadlineMs: number): Promise<void> {
    await forEachConcurrently(ids, CONCURRENT_GROUPS_MAX, async (id) => {
      await this.changeGroup(id, { action, node }, deadlineMs);
    });
  }

  /** Returns the groups that can be changed now. The metadata group comes alone, after all others. */
  private async next(
    request: MembershipRequest,
    done: ReadonlyMap<GroupId, unknown>,
    deadlineMs: number,
  ): Promise<GroupId[]> {
    const { groups, clock } = this.deps;
    const findNext = (): GroupId[] => {
      const left = this.groupsOf(request).filter((id) => !done.has(id));
      return left.length > 1 ? left.filter((id) => id !== METADATA_GROUP) : left;
    };
    const ids = findNext();
    if (ids[0] !== METADATA_GROUP || request.action !== 'remove' || request.group !== undefined) return ids;
    // A group may have been bootstrapped with this director in the meantime. It must leave that group before it leaves
    // the metadata group.
    const timeoutMs = Math.max(0, deadlineMs - clock.nowMs());
    await groups.get(METADATA_GROUP).readBarrier('linearizable', { timeoutMs });
    return findNext();
  }

  /**
   * Returns the groups to change, with the metadata group last. A director that is added may start when it is in the
   * metadata group, and one that is removed stops when it has left it, but the other groups may need its vote to remove
   * it. The order also allows an interrupted removal to be retried.
   */
  private groupsOf({ action, node, group }: MembershipRequest): GroupId[] {
    if (group !== undefined) return [group as GroupId];
    const { groups, startingSoon, node: self } = this.deps;
    const stuck = this.deps.stuck();
    // A director that is missing in a group can be added or promoted later. But a removed director that stays a voter
    // of a group may block that group forever. Only a director that removes itself may skip the groups that it has
    // left.
    const undecided = stuck.filter((id) => node !== self || !groups.all.has(id));
    if (action === 'remove' && undecided.length > 0) {
      const why = `this director has not joined group ${undecided.join(', ')} (see its status)`;
      throw RpcError.of('GROUP_WAITING', `${why}: ask another one, or name one group`);
    }
    const own = [...groups.all.keys(), ...startingSoon()];
    const ids = own.filter((id) => !stuck.includes(id)).sort((a, b) => a - b);
    return [...ids.filter((id) => id !== METADATA_GROUP), METADATA_GROUP];
  }

  private async changeGroup(
    id: GroupId,
    request: MembershipRequest,
    deadlineMs: number,
  ): Promise<GroupResult | undefined> {
    const { groups, clock, logger } = this.deps;
    let isUncertain = false;
    let firstMember: number | undefined;
    const attempt = async (leftMs: number): Promise<GroupResult | undefined> => {
      try {
        const member = groups
          .get(id)
          .status()
          .config.members.find(({ node }) => node === request.node)?.id;
        firstMember ??= member;
        // The caller may have sent the removal again, and then have added a successor with the same id.
        const isRemoval = request.action === 'remove' || request.action === 'checkLeave';
        if (isRemoval && member !== undefined && member !== firstMember) {
          throw RpcError.of(
            'MEMBERSHIP_INVALID',
            `director ${request.node} was replaced while its removal was waiting`,
          );
        }
        const result = await this.attemptChange(id, groups.get(id), request, leftMs);
        if (result === undefined) return undefined;
        // An earlier attempt with an unknown outcome made the change.
        if (result.unchanged !== undefined && isUncertain) return { group: id };
        if (result.unchanged === undefined) logger.info({ ...request, ...result }, 'membership changed');
        return result;
      } catch (thrown) {
        const error = RpcError.from(thrown);
        isUncertain ||= error.maybeExecuted;
        throw error;
      }
    };
    // The director that forwarded the request finds the next leader.
    if (request.isForwarded === true) return await attempt(deadlineMs - clock.nowMs());
    return await retryTransient(clock, deadlineMs, attempt);
  }

  private async attemptChange(
    id: GroupId,
    group: RaftGroup,
    request: MembershipRequest,
    timeoutMs: number,
  ): Promise<GroupResult | undefined> {
    const { leader } = group.leadership;
    const status = group.status();
    if (status.role === 'leader') return await changeHere(id, this.deps.groups, request, timeoutMs);
    if (request.isForwarded === true) throw RpcError.of('NOT_LEADER', `this director does not lead group ${id}`);
    if (leader === undefined) throw RpcError.of('NO_LEADER', `group ${id} has no leader at the moment`);
    return await this.throughLeader(leader, group, { ...request, group: id, isForwarded: true }, timeoutMs);
  }

  /**
   * Asks the leader to make the change. If another leader appears, the old one may never answer, and the new one
   * knows whether the change was made.
   */
  private async throughLeader(
    leader: NodeId,
    group: RaftGroup,
    request: MembershipRequest,
    timeoutMs: number,
  ): Promise<GroupResult | undefined> {
    const replaced = new AbortController();
    const stopListening = group.onLeadership((view) => {
      if (view.leader !== undefined && view.leader !== leader) replaced.abort();
    });
    try {
      const reply = await this.deps.forward(leader, request, timeoutMs, replaced.signal);
      return decodeMembershipReply(reply).groups[0];
    } catch (thrown) {
      const cause = RpcError.from(thrown);
      const why = `director ${leader} is no longer the leader`;
      if (replaced.signal.aborted) throw RpcError.of('PROPOSAL_UNKNOWN', why, { maybeExecuted: true, cause });
      // The director was restarted without the group, so another one will lead it.
      if (cause.reason === 'GROUP_UNKNOWN') throw RpcError.of('NOT_LEADER', why, { cause });
      throw cause;
    } finally {
      stopListening();
    }
  }
}

async function changeHere(
  id: GroupId,
  groups: MembershipDependencies['groups'],
  { action, node, group: only, askedBy }: MembershipRequest,
  timeoutMs: number,
): Promise<GroupResult | undefined> {
  const group = groups.get(id);
  const isRequested = id === METADATA_GROUP || only === id;
  if (action === 'transfer') {
    if (group.leadership.leader !== node) await group.transferLeadership(node, timeoutMs, askedBy);
    return { group: id, leader: node };
  }
  if (action === 'checkLeave' || action === 'checkDisconnect') {
    // Removing a voter leaves the same voters as demoting it.
    const changes = changesFor(group, 'demote', node);
    if ('why' in changes) return undefined;
    const { members } = groups.get(METADATA_GROUP).status().config;
    const staying = members.map((member) => member.node);
    await group.checkMajority(action === 'checkLeave' ? { changes } : { disconnected: node, staying }, timeoutMs);
    return undefined;
  }
  const changes = changesFor(group, action, node);
  if ('why' in changes) {
    if (!isRequested) return undefined;
    if (changes.isSatisfied) return { group: id, unchanged: changes.why };
    throw RpcError.of('MEMBERSHIP_INVALID', changes.why);
  }
  const { index } = await group.changeMembers(changes, timeoutMs);
  return { group: id, index };
}

/** Returns the changes to propose, or why there is nothing to change. */
function changesFor(
  group: RaftGroup,
  action: Extract<MembershipAction, 'add' | 'promote' | 'demote' | 'remove'>,
  node: NodeId,
): readonly MemberChange[] | NoChange {
  const { config } = group.status();
  const member = config.members.find((each) => each.node === node);
  if (action === 'add') {
    if (member === undefined) return [{ type: 'addLearner', node }];
    return {
      isSatisfied: true,
      why: `director ${node} is already a member; to replace its lost data, remove it first`,
    };
  }
  if (member === undefined) {
    const why = `director ${node} is not a member; the members are ${config.members.map((each) => each.node).join(', ')}`;
    return { isSatisfied: action === 'remove', why };
  }
  const isVoter = config.voters.includes(member.id);
  if (action === 'promote' && isVoter) return { isSatisfied: true, why: `director ${node} is already a voter` };
  if (action === 'demote' && !isVoter) return { isSatisfied: true, why: `director ${node} is already a learner` };
  return [{ type: action, id: member.id as MemberId }];
}

/** There is nothing to change in a group. */
interface NoChange {
  /** The group is already in the requested state. */
  readonly isSatisfied: boolean;
  readonly why: string;
}

/** Each group takes a few round trips, and a cluster may have a thousand. */
const CONCURRENT_GROUPS_MAX = 4;

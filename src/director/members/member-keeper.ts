import type { Clock, Logger, NodeId } from '../../base/index.js';
import type { RaftSettings } from '../../config/index.js';
import { failuresSurvived, type MemberChange, type MemberId, type RaftGroup } from '../../raft/index.js';
import type { DirectorDirectory } from '../../registry/index.js';
import type { NamedGroup } from '../groups/director-groups.js';
import { RecurringTask } from '../recurring-task.js';

export interface MemberKeeperDependencies {
  /** This director. */
  readonly node: NodeId;
  /** The groups that run here. */
  readonly groups: () => Iterable<NamedGroup>;
  readonly directory: Pick<DirectorDirectory, 'list'>;
  readonly raft: RaftSettings;
  readonly clock: Clock;
  readonly logger: Logger;
}

/**
 * Reconciles the members of the groups that this director leads with the options: caught-up learners are promoted while
 * there are too few voters, and replace voters that are gone. It makes one change at a time, and none while the
 * directors run different versions.
 */
export function startMemberKeeper(deps: MemberKeeperDependencies): RecurringTask {
  const { raft, clock, logger } = deps;
  const task = new RecurringTask({
    shouldRun: () => raft.members.voters > 0 || raft.members.replaceAfterMs > 0,
    work: async () => {
      for (const named of deps.groups()) if (named.group.leadership.isLeading) await applyNextChange(deps, named);
      return CHECK_MS;
    },
    whenFailed: 'the members could not be changed yet',
    clock,
    logger,
  });
  task.trigger(CHECK_MS);
  return task;
}

async function applyNextChange(deps: MemberKeeperDependencies, { name, group }: NamedGroup): Promise<void> {
  const { raft, logger } = deps;
  const silenceMsMax = 2 * raft.electionTimeoutMs;
  const { config, configIndex, commit } = group.status();
  const isChanging = config.outgoing.length > 0 || configIndex > commit;
  const members = membersOf(deps, group);
  if (isChanging || isUpgrading(deps, members, silenceMsMax)) return;
  const next = nextChange(members, { ...raft.members, silenceMsMax });
  if (next === undefined) return;
  const { promoted, demoted } = next;
  const why = demoted === undefined ? 'there are too few voters' : `${demoted} is gone`;
  await group.changeMembers(next.changes, CHANGE_MS);
  logger.warn({ group: name, promoted, demoted }, `${promoted} was promoted to voter, because ${why}`);
}

function membersOf({ node, clock }: MemberKeeperDependencies, group: RaftGroup): SeenMember[] {
  const { config, peers } = group.status();
  const nowMs = clock.nowMs();
  return config.members.map((member) => {
    const peer = peers.find(({ id }) => id === member.id);
    const silentMs = member.node === node ? 0 : nowMs - (peer?.activeMs ?? Number.NEGATIVE_INFINITY);
    const isVoter = config.voters.includes(member.id);
    return { ...member, isVoter, isCaughtUp: peer?.isCaughtUp === true, silentMs };
  });
}

/**
 * Directors that stop for an upgrade come back, so they must not be replaced. Only running directors are compared,
 * because the others may never be upgraded.
 */
function isUpgrading(deps: MemberKeeperDependencies, members: readonly SeenMember[], silenceMsMax: number): boolean {
  const running = new Set(members.filter(({ silentMs }) => silentMs <= silenceMsMax).map(({ node }) => node));
  const versions = deps.directory.list().flatMap(({ id, version }) => (running.has(id) ? [version] : []));
  return new Set(versions).size > 1;
}

/** A member of a Raft group, as its leader sees it. */
export interface SeenMember {
  readonly id: MemberId;
  readonly node: NodeId;
  readonly isVoter: boolean;
  /** It has nearly the whole log and answers quickly. Only relevant for learners. */
  readonly isCaughtUp: boolean;
  /** Time since its last answer; 0 for the leader itself. */
  readonly silentMs: number;
}

interface MembershipTargets {
  /** Target number of voters; 0 leaves it to operators. */
  readonly voters: number;
  /** A voter that is unresponsive for longer is swapped with a learner; 0 means never. */
  readonly replaceAfterMs: number;
  /** A voter that is unresponsive for longer does not count as running. */
  readonly silenceMsMax: number;
}

interface NextChange {
  readonly changes: readonly MemberChange[];
  readonly promoted: NodeId;
  /** The voter that it replaces. */
  readonly demoted: NodeId | undefined;
}

/**
 * Returns the next change that brings a group closer to the configured membership, or `undefined` if none is possible
 * now. The change never reduces the group's fault tolerance.
 *
 * A voter that is gone is demoted to learner in the same step that promotes its replacement. The number of voters thus
 * stays the same, and if the director returns, it serves as the next spare.
 */
export function nextChange(members: readonly SeenMember[], targets: MembershipTargets): NextChange | undefined {
  const { voters: wanted, replaceAfterMs, silenceMsMax } = targets;
  const voters = members.filter(({ isVoter }) => isVoter);
  const spare = members.find(({ isVoter, isCaughtUp }) => !isVoter && isCaughtUp);
  if (spare === undefined) return undefined;
  const gone = voters
    .filter(({ silentMs }) => replaceAfterMs > 0 && silentMs > replaceAfterMs)
    .sort((a, b) => b.silentMs - a.silentMs)[0];
  if (gone === undefined && voters.length >= wanted) return undefined;
  const after = [...voters.filter((voter) => voter !== gone), spare];
  const runs = ({ silentMs }: SeenMember): boolean => silentMs <= silenceMsMax;
  const survivedNow = failuresSurvived(voters, runs);
  if (survivedNow < 0 || failuresSurvived(after, runs) < survivedNow) return undefined;
  const promote = { type: 'promote', id: spare.id } as const;
  if (gone === undefined) return { changes: [promote], promoted: spare.node, demoted: undefined };
  return { changes: [promote, { type: 'demote', id: gone.id }], promoted: spare.node, demoted: gone.node };
}

const CHECK_MS = 2_000;
const CHANGE_MS = 10_000;

import { logIndex } from '../ids.js';
import type { Leadership } from '../leadership/leadership.js';
import { abortTransfer, sendTimeoutNowToBest } from '../leadership/transfer.js';
import { wake } from '../leadership/wake.js';
import { appendAsLeader, hasCommittedInTerm } from '../log/leader-log.js';
import type { RaftNode } from '../node.js';
import type { ProposalRejection, ProposalResult } from '../proposal.js';
import { FollowerProgress } from '../replication/progress.js';
import { sendAppends } from '../replication/send-appends.js';
import { becomeFollower, reportConfigChange } from '../transitions.js';
import { type ClusterConfig, isJoint, isMember, isVoter } from './cluster-config.js';
import { type ConfigRejection, enterJoint, leaveJoint, type MemberChange } from './conf-change.js';
import { encodeConfig } from './config-codec.js';

/**
 * Starts a membership change by appending the joint configuration, which is in force immediately (Raft dissertation,
 * section 4.3). When it is committed, whichever member leads then appends the final configuration.
 */
export function proposeChange(
  node: RaftNode,
  changes: readonly MemberChange[],
): ProposalResult<ProposalRejection | ConfigRejection> {
  const { leadership } = node;
  if (leadership === undefined) return { isAccepted: false, reason: 'PROPOSAL_NOT_LEADER' };
  wake(node);
  const joint = planChange(node, changes);
  if (typeof joint === 'string') return { isAccepted: false, reason: joint };
  const index = appendAsLeader(node, leadership, 'config', encodeConfig(joint));
  configAppended(node, leadership);
  return { isAccepted: true, index, term: node.term };
}

/** The joint configuration that {@link proposeChange} would append now, or why it would reject the changes. */
export function planChange(
  node: RaftNode,
  changes: readonly MemberChange[],
): ClusterConfig | ProposalRejection | ConfigRejection {
  return rejectionOf(node, changes) ?? enterJoint(node.config, changes, logIndex(node.log.lastIndex + 1));
}

/**
 * Call when the latest configuration is committed. After a joint one, the leader appends the final one, even when an
 * earlier leader began the change. After a final one, a leader that is no longer a voter steps down.
 */
export function configCommitted(node: RaftNode, leadership: Leadership): void {
  const { config } = node.configs.latest;
  if (isJoint(config)) {
    appendAsLeader(node, leadership, 'config', encodeConfig(leaveJoint(config)));
    configAppended(node, leadership);
    return;
  }
  sendAppends(node, leadership); // removed members learn of their removal by this last append
  if (isVoter(config, node.id)) {
    syncPeers(node, leadership);
    return;
  }
  sendTimeoutNowToBest(node, leadership);
  becomeFollower(node, node.term, undefined, { reason: 'removed' });
}

/** Tracks the progress of all members, and of those that are being removed until their removal is committed. */
export function syncPeers(node: RaftNode, leadership: Leadership): void {
  const { latest, previous } = node.configs;
  const { peers } = leadership;
  const isLeaving = latest.index > node.log.commit;
  const receivers = isLeaving ? [...latest.config.members, ...previous.config.members] : latest.config.members;
  const ids = new Set(receivers.map((member) => member.id));
  ids.delete(node.id);
  for (const id of [...peers.keys()]) if (!ids.has(id)) peers.delete(id);
  for (const id of ids) {
    if (!peers.has(id)) peers.set(id, new FollowerProgress(node.log.lastIndex, node.nowMs, node.options));
  }
}

function configAppended(node: RaftNode, leadership: Leadership): void {
  reportConfigChange(node);
  syncPeers(node, leadership);
  const { transfer } = leadership;
  if (transfer !== undefined && !isVoter(node.config, transfer.to)) abortTransfer(node, leadership);
}

function rejectionOf(node: RaftNode, changes: readonly MemberChange[]): ProposalRejection | undefined {
  const { leadership } = node;
  if (leadership === undefined) return 'PROPOSAL_NOT_LEADER';
  if (leadership.transfer !== undefined) return 'PROPOSAL_TRANSFERRING';
  if (!isMember(node.config, node.id)) return 'PROPOSAL_REMOVED';
  const { index, config } = node.configs.latest;
  if (index > node.log.commit || isJoint(config)) return 'PROPOSAL_CONFIG_PENDING';
  // The correction to section 4.1: otherwise two leaders could change the same configuration in different ways, and
  // their quorums might have no member in common.
  if (!hasCommittedInTerm(node)) return 'PROPOSAL_TOO_EARLY';
  const isBehind = (change: MemberChange) =>
    change.type === 'promote' && leadership.peers.get(change.id)?.isCaughtUp(node.nowMs) === false;
  return changes.some(isBehind) ? 'PROPOSAL_NOT_CAUGHT_UP' : undefined;
}

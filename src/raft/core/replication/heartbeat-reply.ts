import type { MemberId } from '../../log-entry.js';
import { relieveFullDisk, updateQuorumSpaceLevel } from '../leadership/disk-space.js';
import type { Leadership } from '../leadership/leadership.js';
import { extendTransfer } from '../leadership/transfer.js';
import type { HeartbeatReply } from '../message.js';
import type { RaftNode } from '../node.js';
import { confirmRounds } from '../read-index.js';
import { reportViolation } from '../transitions.js';

/**
 * A member has answered a heartbeat. The answer counts for check-quorum, for reads and for the lease. It also restarts
 * a replication that waits for the answer to a lost message.
 */
export function onHeartbeatReply(
  node: RaftNode,
  leadership: Leadership,
  from: MemberId,
  { round, isBehind, diskRoom: spaceLevel }: Pick<HeartbeatReply, 'round' | 'isBehind' | 'diskRoom'>,
): void {
  const progress = leadership.peers.get(from);
  if (progress === undefined) return;
  if (round > leadership.rounds.current) {
    reportViolation(node, from, `it replied to heartbeat round ${round}, which was never sent`);
    return;
  }
  progress.activeMs = node.nowMs;
  if (progress.spaceLevel !== spaceLevel) {
    progress.spaceLevel = spaceLevel;
    updateQuorumSpaceLevel(node, leadership);
  }
  if (isBehind && progress.state === 'replicate') progress.becomeProbe();
  progress.answered(round, node.log.lastIndex);
  relieveFullDisk(node, leadership, from, progress);
  extendTransfer(node, leadership, from, round);
  confirmRounds(node, leadership);
}

import type { LogIndex, MemberId } from '../../log-entry.js';
import { minIndex } from '../ids.js';
import type { Leadership } from '../leadership/leadership.js';
import { decodeConfig } from '../membership/config-codec.js';
import type { InstallSnapshot } from '../message.js';
import type { RaftNode } from '../node.js';
import { reportConfigChange, reportViolation } from '../transitions.js';

/**
 * Installs a complete and verified snapshot of the leader (Raft dissertation, section 5.3):
 *
 * - When this member has committed the snapshot's last entry already, it ignores the snapshot and its configuration.
 * - When the log has the snapshot's last entry, the log is correct up to there. The member commits that entry, and
 *   keeps those after it.
 * - Otherwise the snapshot replaces the whole log, because entries after the snapshot may conflict with the leader's.
 */
export function onInstallSnapshot(node: RaftNode, from: MemberId, { meta }: InstallSnapshot): void {
  const { log } = node;
  const config = decodeConfig(meta.config);
  if (config === undefined) {
    reportViolation(node, from, `snapshot ${meta.index} has no readable configuration`);
    return;
  }
  if (meta.index > log.commit && log.holds(meta)) log.commitTo(meta.index);
  else if (meta.index > log.commit) {
    log.reset(meta);
    node.configs.reset({ index: meta.index, config });
    node.persistence.replacedBy(meta);
    node.restoring = meta;
    reportConfigChange(node);
  }
  // The message waits for the write that replaces the log, so what it acknowledges is durable.
  node.outbox.afterPersist({ type: 'appendAccept', to: from, term: node.term, match: log.commit });
}

/** The last entry that all responsive members have, so the leader need not keep it in memory for them. */
export function sharedIndex(node: RaftNode, leadership: Leadership): LogIndex {
  let shared = node.log.lastIndex;
  for (const progress of leadership.peers.values()) {
    // A member continues after the snapshot that it is receiving.
    const has = progress.state === 'snapshot' ? progress.pendingSnapshot : progress.match;
    if (progress.isAnswering(node.nowMs)) shared = minIndex(shared, has);
  }
  return shared;
}

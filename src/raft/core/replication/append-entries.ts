import type { LogEntry, LogIndex, MemberId } from '../../log-entry.js';
import { logIndex, minIndex } from '../ids.js';
import type { Leadership } from '../leadership/leadership.js';
import { noteEntriesReceived } from '../leadership/lost-entries.js';
import { sendTimeoutNowWhenReady } from '../leadership/transfer.js';
import type { LogPosition, RaftLog } from '../log/log.js';
import { decodeConfig } from '../membership/config-codec.js';
import type { AppendAccept, AppendReject, AppendRequest } from '../message.js';
import type { RaftNode } from '../node.js';
import { reportConfigChange, reportViolation } from '../transitions.js';
import { advanceCommit } from './commit.js';
import type { FollowerProgress } from './progress.js';

/** A follower appends the leader's entries to its log (Raft dissertation, section 3.5 and figure 3.1). */
export function onAppendRequest(node: RaftNode, from: MemberId, message: AppendRequest): void {
  const { previous, entries } = message;
  const { log } = node;
  const fault = violationOf(message);
  const diverged = fault === undefined ? divergence(log, message) : undefined;
  if (fault !== undefined) reportViolation(node, from, fault);
  else if (diverged !== undefined) node.outbox.event({ type: 'diverged', index: diverged, from });
  else if (previous.index + entries.length < log.commit)
    accept(node, from, log.commit); // committed entries are equal on all members
  else if (previous.index < log.commit || log.holds(previous)) appendMissing(node, from, message);
  else reject(node, from, message);
  noteEntriesReceived(node, message);
}

/**
 * The first entry that is committed here and different at the leader; `undefined` when there is none. Committed entries are
 * equal on all members as long as a majority keeps what it has acknowledged.
 */
function divergence(log: RaftLog, { previous, entries }: AppendRequest): LogIndex | undefined {
  const differs = ({ index, term }: LogPosition) => {
    const known = log.termAt(index);
    return known !== undefined && known !== term;
  };
  if (previous.index > log.commit) return undefined;
  if (differs(previous)) return previous.index;
  for (const entry of entries) {
    if (entry.index > log.commit) return undefined;
    if (differs(entry)) return entry.index;
  }
  return undefined;
}

/**
 * Appends the entries that this log does not have. It keeps those that it has, because the message may be an old one
 * and the log may continue after its last entry.
 */
function appendMissing(node: RaftNode, from: MemberId, message: AppendRequest): void {
  const { log } = node;
  // Committed entries may have been compacted, so they cannot be compared.
  const uncommitted = message.entries.slice(Math.max(0, log.commit - message.previous.index));
  const missing = uncommitted.slice(log.countMatching(uncommitted));
  const first = missing[0];
  if (first !== undefined) replaceFrom(node, first.index, missing);
  const last = logIndex(message.previous.index + message.entries.length);
  log.commitTo(minIndex(message.commit, last));
  accept(node, from, last);
}

/** Appends entries from `index` on, in place of any that the log has there. */
function replaceFrom(node: RaftNode, index: LogIndex, entries: readonly LogEntry[]): void {
  const { log, configs, persistence } = node;
  const before = configs.latest.index;
  if (index <= log.lastIndex) {
    log.truncate(index);
    configs.truncate(index);
    persistence.truncated(index);
  }
  for (const entry of entries) {
    log.append(entry);
    configs.append(entry);
  }
  if (before >= index || configs.latest.index !== before) reportConfigChange(node);
}

function accept(node: RaftNode, to: MemberId, match: LogIndex): void {
  node.outbox.afterPersist({ type: 'appendAccept', to, term: node.term, match });
}

/**
 * The hint tells the leader the last position up to which the logs may be equal, so that it skips whole terms of a long
 * tail in one round trip.
 */
function reject(node: RaftNode, to: MemberId, { previous }: AppendRequest): void {
  const hint = node.log.agreementHint(previous.index, previous.term);
  node.outbox.afterPersist({ type: 'appendReject', to, term: node.term, rejected: previous.index, hint });
}

/** Describes what no correct leader would send; `undefined` for a valid message. */
function violationOf({ previous, entries, term }: AppendRequest): string | undefined {
  let index: number = previous.index;
  let last: number = previous.term;
  for (const entry of entries) {
    if (entry.index !== index + 1) return `entry ${entry.index} after ${index}`;
    if (entry.term < last || entry.term > term) return `entry ${entry.index} has term ${entry.term}`;
    if (entry.type === 'config' && decodeConfig(entry.data) === undefined)
      return `entry ${entry.index} is not a valid configuration`;
    index = entry.index;
    last = entry.term;
  }
  return undefined;
}

/** A member has stored the log up to `match` durably. */
export function onAppendAccept(node: RaftNode, leadership: Leadership, from: MemberId, { match }: AppendAccept): void {
  const progress = leadership.peers.get(from);
  if (progress === undefined) return;
  if (match > node.log.lastIndex) {
    reportViolation(node, from, `it acknowledged index ${match}, which was never sent`);
    return;
  }
  progress.activeMs = node.nowMs;
  if (!progress.accepted(match)) return;
  resumeReplication(node, progress);
  progress.noteCatchUp(node.nowMs, node.log.lastIndex);
  sendTimeoutNowWhenReady(node, leadership);
  advanceCommit(node, leadership);
}

/**
 * A member does not have the entry at `rejected`. Its hint is the last position up to which the logs may be equal, as
 * far as the member can tell. The leader compares that with its own log: it skips all entries whose term is above the
 * hint's, since the member has no such terms up to there. So finding the match point takes one probe for each term at
 * most, not one for each entry (section 3.5).
 */
export function onAppendReject(
  node: RaftNode,
  leadership: Leadership,
  from: MemberId,
  { rejected, hint }: AppendReject,
): void {
  const progress = leadership.peers.get(from);
  if (progress === undefined) return;
  progress.activeMs = node.nowMs;
  const agreement = hint.term > 0 ? node.log.agreementHint(hint.index, hint.term).index : hint.index;
  const before = progress.match;
  progress.rejected(rejected, agreement, node.log.termAt(agreement) === hint.term);
  if (progress.match < before)
    reportViolation(node, from, `it acknowledged index ${before}, but its log matches only up to ${agreement}`);
}

function resumeReplication(node: RaftNode, progress: FollowerProgress): void {
  if (progress.state === 'replicate') progress.inFlights.freeTo(progress.match);
  // The answer is to another append, and does not show that the entries of a probe were lost.
  else if (progress.match < progress.probedTo) progress.becomeProbe(progress.probedTo);
  // A probe waits for the entries in flight before it. The member may have installed a different snapshot from the one
  // sent: the leader's log only has to continue from there.
  else if (progress.match + 1 >= (progress.state === 'probe' ? progress.next : node.log.firstIndex))
    progress.becomeReplicate();
}

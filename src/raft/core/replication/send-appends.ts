import type { LogEntry, MemberId } from '../../log-entry.js';
import { logIndex } from '../ids.js';
import type { Leadership } from '../leadership/leadership.js';
import type { RaftNode } from '../node.js';
import type { FollowerProgress } from './progress.js';

/**
 * Sends each member the entries that it does not have, within the limits of {@link InFlights}. Called once for each
 * `drain`, so that all proposals and commits since the last one share a message.
 */
export function sendAppends(node: RaftNode, leadership: Leadership): void {
  for (const [id, progress] of leadership.peers) {
    while (sendAppend(node, leadership, id, progress)) {
      // continue until the limit is reached
    }
  }
}

/** Returns false only if {@link sendAppends} has nothing for the member. */
export function mayNeedAppend(node: RaftNode, progress: FollowerProgress): boolean {
  return !isStopped(progress) && (progress.next <= node.log.lastIndex || isEmptyAppendDue(node, progress));
}

/** Sends one message, if one is due. Returns whether another one may follow immediately. */
function sendAppend(node: RaftNode, leadership: Leadership, to: MemberId, progress: FollowerProgress): boolean {
  if (isStopped(progress)) return false;
  const { log } = node;
  const index = logIndex(progress.next - 1);
  const previousTerm = log.termAt(index);
  if (previousTerm === undefined) {
    sendSnapshot(node, leadership, to, progress);
    return false;
  }
  const entries = entriesFor(node, progress);
  if (entries.length === 0 && !isEmptyAppendDue(node, progress)) return false;
  const previous = { index, term: previousTerm };
  node.outbox.now({ type: 'appendRequest', to, term: node.term, previous, entries, commit: log.commit });
  progress.sent(entries, bytesOf(entries), log.commit, leadership.rounds.current, node.nowMs);
  return entries.length > 0 && progress.state === 'replicate';
}

/**
 * A probe is repeated until it is answered, and a slow link delivers every copy. So it normally carries no payload. It
 * does carry a no-op entry, which saves a new leader a round trip, and exposes a member whose committed log differs.
 */
function entriesFor({ log, options }: RaftNode, progress: FollowerProgress): readonly LogEntry[] {
  const { state, next, inFlights } = progress;
  if (state === 'probe' && !progress.mayProbeWithEntries)
    return log.slice(next, next, 0).filter(({ type }) => type === 'noop');
  return inFlights.isFull ? NOTHING : log.slice(next, log.lastIndex, options.appendBytesMax);
}

function isStopped({ state, isPaused }: FollowerProgress): boolean {
  return state === 'snapshot' || (state === 'probe' && isPaused);
}

/** Whether to send an append without entries, to compare the logs or to announce a commit. */
function isEmptyAppendDue(node: RaftNode, progress: FollowerProgress): boolean {
  return progress.state === 'probe' || progress.isPingDue || progress.lacksCommit(node.log.commit);
}

/**
 * Sends the snapshot only to a member that has answered recently, since the transfer to a dead one would be wasted.
 * When entries after the snapshot are no longer in memory, the member could not continue after it, so a newer one is
 * needed first.
 */
export function sendSnapshot(node: RaftNode, leadership: Leadership, to: MemberId, progress: FollowerProgress): void {
  const { snapshot, log } = node;
  if (!progress.isAnswering(node.nowMs)) return;
  if (snapshot === undefined || snapshot.index < log.baseIndex) {
    leadership.isSnapshotWanted = true;
    return;
  }
  node.outbox.now({ type: 'installSnapshot', to, term: node.term, meta: snapshot });
  progress.becomeSnapshot(snapshot.index);
}

function bytesOf(entries: readonly LogEntry[]): number {
  let bytes = 0;
  for (const entry of entries) bytes += entry.data.length;
  return bytes;
}

const NOTHING: readonly LogEntry[] = [];

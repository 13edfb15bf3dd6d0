import { assert, FlotillaError, type NodeId } from '../../../base/index.js';
import type { HardState, LogIndex, SnapshotMeta } from '../../log-entry.js';
import type { StoredLog } from '../../log-store.js';
import type { Restored } from '../effects.js';
import { logIndex, memberId, minIndex, term } from '../ids.js';
import { EMPTY_CONFIG } from '../membership/cluster-config.js';
import { decodeConfig, encodeConfig } from '../membership/config-codec.js';
import { ConfigHistory } from '../membership/config-history.js';
import { RaftLog } from './log.js';
import { Persistence } from './persistence.js';

/**
 * The initial state of a new group, which must be stored durably before the core starts from it. It is a snapshot of
 * the initial state machine, as if the entries 1 to n had added the n `nodes`, and makes them voters with the ids 1 to
 * n.
 *
 * @param nodes the initial members, in the same order on each of them
 */
export function bootstrap(nodes: readonly NodeId[]): Restored & { readonly snapshot: SnapshotMeta } {
  const members = nodes.map((node, at) => ({ id: memberId(at + 1), node }));
  const voters = members.map((member) => member.id);
  const config = encodeConfig({ ...EMPTY_CONFIG, members, voters });
  const index = logIndex(nodes.length);
  const first = term(1);
  return {
    hardState: { term: first, vote: undefined, commit: index },
    snapshot: { index, term: first, config },
    entries: [],
  };
}

/**
 * The initial state of a node that joins an existing group: an empty log. The leader that adds the node gives it its
 * id.
 */
export function joining(): Restored {
  return {
    hardState: { term: term(0), vote: undefined, commit: logIndex(0) },
    snapshot: undefined,
    entries: [],
  };
}

/**
 * The state that a core starts from after a restart.
 *
 * @param snapshot the newest snapshot that is not damaged
 * @throws FlotillaError `SNAPSHOT_CORRUPT` when entries are missing between `snapshot` and the log, because the log
 * continues a newer snapshot that is damaged. This member has acknowledged those entries, so it must not participate
 * without them.
 */
export function reconcileStoredLog(stored: StoredLog, snapshot: SnapshotMeta | undefined): Restored {
  const { hardState, base, entries, mayLackEntries } = stored;
  const reached = snapshot?.index ?? 0;
  if (base > reached) {
    throw new FlotillaError(
      'SNAPSHOT_CORRUPT',
      `the log begins after entry ${base}, but the newest good snapshot ends at ${reached}; remove this member from the group and add it again with an empty directory`,
    );
  }
  // Only the last entry that the snapshot covers is needed, to see whether the log continues the snapshot.
  const covered = Math.max(0, reached - base - 1);
  const isLonger = covered < entries.length;
  return {
    hardState: hardState ?? joining().hardState,
    snapshot,
    ...(mayLackEntries === true && { mayLackEntries }),
    ...(isLonger ? { entries: entries.slice(covered), base: logIndex(base + covered) } : { entries, base }),
  };
}

/** The parts of a core's state that come from the disk. */
export interface RestoredLog {
  readonly hardState: HardState;
  readonly log: RaftLog;
  readonly configs: ConfigHistory;
  readonly persistence: Persistence;
}

/**
 * Combines log and snapshot. When a crash came after a received snapshot was stored but before the log was replaced,
 * the entries may not continue the snapshot. They are dropped then, and the first write replaces the log in the store.
 */
export function restoreLog({ hardState: stored, snapshot, entries, base: before }: Restored): RestoredLog {
  const base = snapshot ?? { index: logIndex(0), term: term(0) };
  const config = snapshot === undefined ? EMPTY_CONFIG : decodeConfig(snapshot.config);
  assert(config !== undefined, 'a snapshot whose configuration was written by this code');
  const log = new RaftLog({ index: base.index, term: base.term });
  const configs = new ConfigHistory({ index: base.index, config });
  const first = entries[0]?.index ?? logIndex(base.index + 1);
  assert(first <= base.index + 1, 'a log that begins no later than right after its snapshot');
  // An empty log may end before the snapshot, when that was received just before the crash.
  const isShort = entries.length === 0 && before !== undefined && before < base.index;
  const isReplaced = isShort || !continuesSnapshot(base, first, entries);
  const kept = isReplaced ? [] : entries.slice(Math.max(0, base.index + 1 - first));
  log.appendAll(kept);
  for (const entry of kept) if (entry.type === 'config') configs.append(entry);
  log.durable = log.lastIndex;
  // A crash during a write may leave an entry without the hard state that belonged to it. This member cannot have sent
  // a vote in that term yet, because votes wait for the write.
  const isTorn = log.last.term > stored.term;
  const hardState = isTorn ? { ...stored, term: log.last.term, vote: undefined } : stored;
  log.commitTo(minIndex(hardState.commit, log.lastIndex));
  const persistence = new Persistence(logIndex(log.lastIndex + 1), stored);
  if (isReplaced && snapshot !== undefined) persistence.snapshot = snapshot;
  return { hardState, log, configs, persistence };
}

/** Whether the entries follow the snapshot, or overlap it with an equal entry. */
function continuesSnapshot(
  base: { readonly index: LogIndex; readonly term: number },
  first: LogIndex,
  entries: Restored['entries'],
): boolean {
  if (first > base.index) return true;
  const atBase = entries[base.index - first];
  return atBase?.term === base.term;
}

import { FlotillaError, type NodeId } from '../../base/index.js';
import { bootstrap, joining, reconcileStoredLog, restoreLog } from '../core/log/restore.js';
import { type ClusterConfig, EMPTY_CONFIG } from '../core/membership/cluster-config.js';
import { encodeConfig } from '../core/membership/config-codec.js';
import {
  type HardState,
  type LogEntry,
  type LogIndex,
  type SnapshotMeta,
  sameSnapshot,
  type Term,
} from '../log-entry.js';
import type { LogStore, StoredLog } from '../log-store.js';
import type { SnapshotStore } from '../snapshot-store.js';
import type { StateMachine } from '../state-machine.js';

/**
 * Writes the initial state of a new group to the stores of one of its initial members. Run it again after a crash that
 * interrupted it.
 *
 * @param store is opened and closed here, so the group needs another instance for the same files
 * @param nodes the initial members, in the same order on each of them; they become voters with the ids 1 to n
 * @param machine the state that the group begins with, the same on each member
 * @throws FlotillaError `DATA_DIR_FOREIGN` when the stores contain another state already; errors of the stores
 */
export async function bootstrapGroup(
  store: LogStore,
  snapshots: SnapshotStore,
  nodes: readonly NodeId[],
  machine: Pick<StateMachine, 'snapshot'>,
): Promise<void> {
  const { snapshot, hardState } = bootstrap(nodes);
  await onUnused(store, snapshots, snapshot, async () => {
    await snapshots.save(snapshot, machine.snapshot());
    await store.append({ snapshot, entries: [], hardState });
  });
}

/**
 * Prepares the stores of a member that was added to an existing group. Its log is empty, but the hard state is there,
 * so that a later start can distinguish a new member from one that has lost its data (see `RaftGroupParts.isPrepared`).
 * Run it again after a crash that interrupted it.
 *
 * @param store is opened and closed here, so the group needs another instance for the same files
 * @throws FlotillaError `DATA_DIR_FOREIGN` when the stores are not empty; errors of the stores
 */
export async function prepareToJoin(store: LogStore, snapshots: SnapshotStore): Promise<void> {
  await onUnused(store, snapshots, undefined, () => {
    return store.append({ snapshot: undefined, entries: [], hardState: joining().hardState });
  });
}

/**
 * Calls `write` when the stores are empty, or contain only the snapshot `own`. Otherwise the group would use the
 * entries of an earlier membership, or a snapshot that is not its own.
 */
async function onUnused(
  store: LogStore,
  snapshots: SnapshotStore,
  own: SnapshotMeta | undefined,
  write: () => Promise<void>,
): Promise<void> {
  const { hardState, base, entries } = await store.open();
  try {
    const found = (await snapshots.latest())?.meta;
    const isUnused =
      entries.length === 0 &&
      base <= (own?.index ?? 0) &&
      (hardState?.term ?? 0) <= (own?.term ?? 0) &&
      hardState?.vote === undefined &&
      (found === undefined || (own !== undefined && sameSnapshot(found, own)));
    if (!isUnused) throw new FlotillaError('DATA_DIR_FOREIGN', FOREIGN);
    await write();
  } finally {
    await store.close();
  }
}

/** The stored state of one member of a group. */
export interface StoredMemberState {
  /** The members according to this member's log. */
  readonly config: ClusterConfig;
  readonly snapshot: SnapshotMeta | undefined;
  /** The entries after the snapshot. */
  readonly entries: readonly LogEntry[];
  readonly lastIndex: LogIndex;
  readonly lastTerm: Term;
  /** The entries up to this one were certainly committed. Later ones may have been. */
  readonly commit: LogIndex;
}

/**
 * Reads the stored state of a stopped member, and changes nothing.
 *
 * @throws FlotillaError `MEMBER_DATA_LOST` when there is nothing, and the errors of a start: `LOG_CORRUPT`,
 * `SNAPSHOT_CORRUPT`, `DISK_FAILED`
 */
export async function readMemberState(store: LogStore, snapshots: SnapshotStore): Promise<StoredMemberState> {
  const stored = await (store.peek?.() ?? store.open());
  if (store.peek === undefined) await store.close();
  return (await memberStateOf(stored, snapshots)).state;
}

/**
 * Makes `node` the only member of its group, after the majority of the members was lost permanently. All entries that
 * it has count as committed, because the lost members may have acknowledged them. Entries that it never received are
 * lost.
 *
 * This appends a configuration to the log. Unlike a change of members, no majority agrees to it, so the lost members
 * must never talk to this one again: give the cluster a new id first. Run it again after a crash that interrupted it.
 *
 * @param machine a state that replaces the log. It is stored as a snapshot with that configuration, so that both take
 *   effect together
 * @throws FlotillaError as {@link readMemberState}; `MEMBER_UNKNOWN` when `node` is not a member
 */
export async function recoverGroup(
  store: LogStore,
  snapshots: SnapshotStore,
  node: NodeId,
  machine?: Pick<StateMachine, 'snapshot'>,
): Promise<void> {
  const stored = await store.open();
  try {
    const { state, hardState, replaced } = await memberStateOf(stored, snapshots);
    const self = state.config.members.find((member) => member.node === node);
    if (self === undefined) throw new FlotillaError('MEMBER_UNKNOWN', `director ${node} is not a member of this group`);
    const term = (Math.max(hardState.term, state.lastTerm) + 1) as Term;
    const index = (state.lastIndex + 1) as LogIndex;
    const config = encodeConfig({ ...EMPTY_CONFIG, members: [self], voters: [self.id] });
    const saved = machine && (await snapshots.save({ index, term, config }, machine.snapshot()));
    const entries: LogEntry[] = saved === undefined ? [{ index, term, type: 'config', data: config }] : [];
    const snapshot = saved?.meta ?? replaced;
    // The vote is unused: nobody else can ask for one in this term.
    await store.append({ snapshot, entries, hardState: { ...hardState, term, vote: undefined } });
  } finally {
    await store.close();
  }
}

interface OpenedMemberState {
  readonly state: StoredMemberState;
  readonly hardState: HardState;
  /** A snapshot that has to replace the log in the store, because the log ends before it. */
  readonly replaced: SnapshotMeta | undefined;
}

async function memberStateOf(stored: StoredLog, snapshots: SnapshotStore): Promise<OpenedMemberState> {
  const snapshot = (await snapshots.latest())?.meta;
  const { log, configs, hardState, persistence } = restoreLog(reconcileStoredLog(stored, snapshot));
  const { config } = configs.latest;
  if (config.members.length === 0) {
    const message = 'the data directory has no log of the group: the member had not received any of it';
    throw new FlotillaError('MEMBER_DATA_LOST', message);
  }
  const entries = stored.entries.filter(({ index }) => index > (snapshot?.index ?? 0) && index <= log.lastIndex);
  const { index: lastIndex, term: lastTerm } = log.last;
  const state = { config, snapshot, entries, lastIndex, lastTerm, commit: log.commit };
  return { state, hardState, replaced: persistence.snapshot };
}

const FOREIGN =
  'the data directory contains the log of a group but no record of its cluster (node.json); restore that record, or move groups/ away';

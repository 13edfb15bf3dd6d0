import { type Clock, type Logger, RpcError, type RpcReason, retryTransient } from '../../base/index.js';
import type { RaftGroup, SnapshotMeta } from '../../raft/index.js';
import { type DirectorGroups, METADATA_GROUP } from '../groups/director-groups.js';
import type { GroupRecords } from '../groups/records.js';
import type { GroupViews } from '../groups/views.js';
import { type GroupSnapshot, inParts } from './backup.js';

export interface GroupSnapshotsDependencies {
  readonly groups: DirectorGroups;
  readonly records: GroupRecords;
  readonly viewsOf: (group: number) => Promise<GroupViews>;
  readonly clock: Clock;
  readonly logger: Logger;
}

/**
 * Returns the snapshots of all of the user's groups. Each is taken when it is read, and contains every command that was
 * acknowledged before.
 *
 * @throws RpcError `GROUP_WAITING`, `GROUP_UNKNOWN` if a group does not run on this director; `NO_LEADER`
 */
export async function groupSnapshots(deps: GroupSnapshotsDependencies): Promise<GroupSnapshot[]> {
  const { groups, records, clock } = deps;
  await groups.metadata.readBarrier('linearizable');
  const running = new Map(groups.all);
  const absent = records.bootstrapped().filter((id) => !running.has(id));
  await Promise.all(absent.map((id) => requireRemoved(deps, id)));
  running.delete(METADATA_GROUP);
  return [...running].map(([id, { group }]) => ({ id, chunks: currentState(group, clock) }));
}

/** The record of a group outlives it, so a group counts as removed if a majority answers and none of them runs it. */
async function requireRemoved({ groups, viewsOf, logger }: GroupSnapshotsDependencies, id: number): Promise<void> {
  const waiting = groups.whyAbsent(id);
  if (waiting !== undefined) throw incomplete(id, waiting.reason, waiting.message);
  const { answers, views } = await viewsOf(id);
  if (views.length > 0) throw incomplete(id, 'GROUP_UNKNOWN', 'this director was started without it (option groups)');
  if (answers < Math.floor(groups.metadata.status().config.voters.length / 2)) {
    throw incomplete(id, 'NO_LEADER', 'too few directors answer to know whether it was removed');
  }
  logger.warn({ group: id }, 'the backup omits a group that is no longer in the options of the directors');
}

async function* currentState(group: RaftGroup, clock: Clock): AsyncGenerator<Uint8Array> {
  try {
    await group.readBarrier('linearizable');
    const { appliedIndex } = group;
    let meta: SnapshotMeta;
    // A snapshot that is in progress may have begun before the barrier.
    do meta = await retryTransient(clock, clock.nowMs() + SNAPSHOT_RETRY_MS, () => group.snapshotNow());
    while (meta.index < appliedIndex);
    // A store in memory has the chunks of the state machine, which may exceed the size limit of a message.
    for await (const chunk of group.snapshots.read(meta)) yield* inParts(chunk);
  } catch (thrown) {
    const { reason, retryable, message } = RpcError.from(thrown);
    throw incomplete(group.id, retryable ? reason : 'HANDLER_FAILED', message);
  }
}

function incomplete(id: number, reason: RpcReason, cause: string): RpcError {
  return RpcError.of(reason, `the backup would lack group ${id}: ${cause}`);
}

/** No snapshot can start while the state machine is being restored, or applies an entry in steps. */
const SNAPSHOT_RETRY_MS = 10_000;

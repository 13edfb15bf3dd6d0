import type { Clock, Logger, NodeId } from '../base/index.js';
import type { RaftSettings } from '../config/index.js';
import { levelPut, type MetadataStore } from '../metadata/index.js';
import { startGroupBootstrap } from './groups/bootstrap.js';
import type { DirectorGroups } from './groups/director-groups.js';
import type { GroupRecords } from './groups/records.js';
import { startMemberKeeper } from './members/member-keeper.js';
import { type QueueSharingParts, startQueueSharing } from './queue-sharing.js';
import { RecurringTask } from './recurring-task.js';

export interface HousekeepingTarget extends QueueSharingParts {
  readonly groups: DirectorGroups;
  readonly metadata: MetadataStore;
  readonly groupRecords: GroupRecords;
}

export interface HousekeepingDependencies {
  readonly runtime: { readonly clock: Clock; readonly logger: Logger };
  readonly node: NodeId;
  /** The version of Flotilla that runs here. */
  readonly version: string;
  readonly raft: RaftSettings;
}

/** Starts the tasks that a director runs in the background, most of them only while it is the leader. The caller closes them. */
export function startHousekeeping(cluster: HousekeepingTarget, deps: HousekeepingDependencies): { close(): void }[] {
  const { groups, directory, groupRecords: records } = cluster;
  const { node, raft } = deps;
  const { clock, logger } = deps.runtime;
  const { metadata: group } = groups;
  const shouldRun = (): boolean => group.leadership.isLeading;
  const levelRaiser = new RecurringTask({
    shouldRun,
    work: () => raiseLevel(cluster, deps),
    whenFailed: 'the feature level could not be raised yet',
    triggers: (trigger) => [group.onLeadership(trigger), directory.onChange(trigger)],
    clock,
    logger,
  });
  levelRaiser.trigger();
  const directoryCleaner = new RecurringTask({
    shouldRun,
    work: () => cleanDirectory(cluster),
    whenFailed: 'the record of a removed director could not be deleted yet',
    triggers: (trigger) => [group.onLeadership(trigger)],
    clock,
    logger,
  });
  return [
    levelRaiser,
    directoryCleaner,
    startQueueSharing(cluster, node, clock),
    startGroupBootstrap({ group, status: () => group.status(), records, clock, logger }),
    startMemberKeeper({ node, groups: () => groups.all.values(), directory, raft, clock, logger }),
  ];
}

/**
 * Raises the feature level of the cluster as soon as all directors support a newer one; see `ClusterLevel`. Until then,
 * every director can be rolled back to its previous version.
 */
async function raiseLevel(
  cluster: HousekeepingTarget,
  { version, runtime }: HousekeepingDependencies,
): Promise<undefined> {
  const { groups, metadata, directory } = cluster;
  const directors = groups.metadata.status().config.members.map(({ node }) => node);
  const { level, unchanged } = directory.commandLevelOf(directors);
  const before = metadata.machine.level;
  if (level <= before) return;
  // A director that was rolled back meanwhile has rewritten its record, which fails the comparison.
  const thenOps = [levelPut({ level, version })];
  const { answer } = await metadata.execute({ type: 'txn', compare: unchanged, thenOps, elseOps: [] });
  if (answer.type === 'txn' && answer.succeeded)
    runtime.logger.info({ featureLevel: level, before }, 'the feature level was raised');
}

/**
 * Deletes the records of directors that are no longer members, so that clients are not sent to them. Usually the
 * director that handled the removal does this, but it cannot write after removing itself, and it may crash first.
 */
async function cleanDirectory({ groups, directory }: HousekeepingTarget): Promise<number> {
  const { config, configIndex, commit } = groups.metadata.status();
  if (config.outgoing.length > 0 || configIndex > commit) return CHANGING_MS;
  const gone = directory.list().filter(({ id }) => !config.members.some(({ node }) => node === id));
  await Promise.all(gone.map(({ id }) => directory.remove(id)));
  return CHECK_MS;
}

/** The check interval during a membership change. */
const CHANGING_MS = 100;
const CHECK_MS = 10_000;

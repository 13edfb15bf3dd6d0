import type { Clock, Logger, NodeId } from '../../base/index.js';
import type { RaftGroupStatus, ReplicatedGroup } from '../../raft/index.js';
import { RecurringTask } from '../recurring-task.js';
import type { GroupAnnouncement, GroupRecords } from './records.js';

export interface GroupBootstrapDependencies {
  /** The metadata group. */
  readonly group: Pick<ReplicatedGroup, 'leadership' | 'onLeadership'>;
  readonly status: () => Pick<RaftGroupStatus, 'config' | 'configIndex' | 'commit'>;
  readonly records: GroupRecords;
  readonly clock: Clock;
  readonly logger: Logger;
}

/**
 * Bootstraps groups that were added to the options of an existing cluster. When all voters of the metadata group have
 * announced a group, the leader records its founders.
 */
export function startGroupBootstrap(deps: GroupBootstrapDependencies): RecurringTask {
  const { group, records, clock, logger } = deps;
  const task = new RecurringTask({
    shouldRun: () => group.leadership.isLeading && records.announced().length > 0,
    work: async () => {
      for (const id of records.announced()) await bootstrapWhenComplete(deps, id);
      // The voters may change without a change of the announcements, so recheck periodically.
      return RECHECK_MS;
    },
    whenFailed: 'a group could not be bootstrapped yet',
    triggers: (trigger) => [group.onLeadership(trigger), records.onChange(trigger)],
    clock,
    logger,
  });
  task.trigger();
  return task;
}

async function bootstrapWhenComplete(
  { status, records, logger }: GroupBootstrapDependencies,
  id: number,
): Promise<void> {
  const { config, configIndex, commit } = status();
  // During a membership change the future voters are not known yet.
  if (config.outgoing.length > 0 || configIndex > commit) return;
  const announcements = records.announcements(id);
  if (notAnnounced(config, announcements).length > 0) return;
  const by = announcements.filter(({ member }) => config.voters.some((voter) => voter === member));
  if (!(await records.found(id, by))) return;
  logger.info({ group: id, directors: by.map(({ node }) => node) }, 'bootstrapping a configured group');
}

/**
 * Returns the voters that were not started with a group. Announcements of an earlier membership of a director do not
 * count, because it has a different data directory now.
 */
export function notAnnounced(
  { voters, members }: Pick<RaftGroupStatus['config'], 'voters' | 'members'>,
  announcements: readonly GroupAnnouncement[],
): NodeId[] {
  return members
    .filter(({ id }) => voters.includes(id))
    .filter(({ id, node }) => !announcements.some((each) => each.node === node && each.member === id))
    .map(({ node }) => node);
}

const RECHECK_MS = 1_000;

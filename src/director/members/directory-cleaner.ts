import type { Clock, Logger } from '../../base/index.js';
import type { RaftGroup } from '../../raft/index.js';
import type { DirectorDirectory } from '../../registry/index.js';
import { RecurringTask } from '../housekeeping/recurring-task.js';

export interface DirectoryCleanerDependencies {
  /** The group of the metadata. */
  readonly group: Pick<RaftGroup, 'leadership' | 'onLeadership' | 'status'>;
  readonly directory: Pick<DirectorDirectory, 'list' | 'remove'>;
  readonly clock: Clock;
  readonly logger: Logger;
}

/**
 * Lets the leader delete the records of directors that are no members any more, so that clients are not sent to them. Usually
 * the director that was asked for the removal does that. But it cannot write when it has removed itself, and it may end in between.
 */
export class DirectoryCleaner {
  private readonly deps: DirectoryCleanerDependencies;
  private readonly task: RecurringTask;
  private readonly stopListening: () => void;

  constructor(deps: DirectoryCleanerDependencies) {
    const { group, clock, logger } = deps;
    this.deps = deps;
    this.task = new RecurringTask({
      isMine: () => group.leadership.isLeading,
      work: () => this.clean(),
      whenFailed: 'the record of a removed director could not be deleted yet',
      ...{ clock, logger },
    });
    this.stopListening = group.onLeadership(() => this.task.look());
  }

  close(): void {
    this.task.close();
    this.stopListening();
  }

  private async clean(): Promise<number> {
    const { group, directory } = this.deps;
    const { config, configIndex, commit } = group.status();
    if (config.outgoing.length > 0 || configIndex > commit) return CHANGING_MS;
    const gone = directory.list().filter(({ id }) => !config.members.some(({ node }) => node === id));
    await Promise.all(gone.map(({ id }) => directory.remove(id)));
    return LOOK_MS;
  }
}

/** The pause while a change of the members is under way. */
const CHANGING_MS = 100;
const LOOK_MS = 10_000;

import { ScheduledBackups } from '../backup/scheduled-backups.js';
import type { ClusterRuntimeDependencies } from '../cluster-dependencies.js';
import type { ClusterRuntime } from '../cluster-runtime.js';
import type { FollowedCluster } from '../dashboard/cluster-events.js';
import { EventLog } from '../dashboard/event-log.js';
import { GroupFounder } from '../groups/founding.js';
import { DirectoryCleaner } from '../members/directory-cleaner.js';
import { LevelRaiser } from '../members/level-raiser.js';
import { MemberKeeper } from '../members/member-keeper.js';

type Cluster = FollowedCluster &
  Pick<ClusterRuntime, 'metadata' | 'directory' | 'groupRecords' | 'backup' | 'clusterId'>;

/** What a director does for its cluster without being asked. */
export class Housekeeping {
  readonly backups: ScheduledBackups;
  readonly events: EventLog;
  private readonly tasks: readonly { close(): void }[];

  constructor(
    cluster: Cluster,
    { runtime, node, version, raft, backups: settings, dataDir }: ClusterRuntimeDependencies,
  ) {
    const { groups, metadata, directory, groupRecords: records, backup, clusterId } = cluster;
    const { clock, logger } = runtime;
    const { metadata: group } = groups;
    const status = () => group.status();
    const directors = () => status().config.members.map((member) => member.node);
    this.backups = new ScheduledBackups({
      ...{ node, clusterId, settings, dataDir, backup, metadata, clock, logger },
    });
    this.events = new EventLog({ cluster, clock, logger });
    this.tasks = [
      this.backups,
      this.events,
      new LevelRaiser({ metadata, directory, directors, version, clock, logger }),
      new DirectoryCleaner({ group, directory, clock, logger }),
      new GroupFounder({ group, status, records, clock, logger }),
      new MemberKeeper({ node, groups: () => groups.all.values(), directory, raft, clock, logger }),
    ];
  }

  close(): void {
    for (const task of this.tasks) task.close();
  }
}

import type {
  BackupStatus,
  ClusterStatus,
  GroupStatus,
  MetadataStatus,
  QueueStatus,
  WaitingGroup,
} from '../admin/index.js';
import { LIMITS } from '../base/index.js';
import { gossipMetrics, pathsOf } from '../gossip/index.js';
import { commonMetrics, type GroupWork, NodeReporter, serverMetrics } from '../node/index.js';
import { countersOf, type Metric, PROTOCOL_COUNTER_HELP, single } from '../observability/index.js';
import { type ClusterHandlersDependencies, statusOf } from './cluster-handlers.js';
import type { ClusterRuntime } from './cluster-runtime.js';
import { measuredGroups, workMetrics } from './groups/work-metrics.js';

/** Converts the status of a director to metrics. Those about its Raft groups have the label `group`. */
export function directorMetrics(status: ClusterStatus): Metric[] {
  const { active, draining } = status.workers;
  return [
    single('gauge', 'up', 'Always 1: the director is running.', 1),
    {
      name: 'workers',
      type: 'gauge',
      help: 'Workers in the registry that are active or draining.',
      samples: [
        { labels: { state: 'active' }, value: active },
        { labels: { state: 'draining' }, value: draining },
      ],
    },
    single(
      'gauge',
      'registry_revision',
      'Revision of the metadata; it also grows when no worker has changed.',
      status.registry.revision,
    ),
    single(
      'gauge',
      'registry_watchers',
      'Clients that watch the worker registry at this director.',
      status.registry.watchers,
    ),
    ...queueMetrics('queue', status.queues ?? []),
    ...queueMetrics('tag_queue', status.tagQueues ?? []),
    ...groupMetrics(status.groups, status.waitingGroups ?? []),
  ];
}

function queueMetrics(prefix: string, queues: readonly QueueStatus[]): Metric[] {
  if (queues.length === 0) return [];
  const of = (name: string, help: string, read: (queue: QueueStatus) => number): Metric => {
    const samples = queues.map((queue) => {
      const { method, tag } = queue;
      return { labels: tag === undefined ? { method } : { method, tag }, value: read(queue) };
    });
    return { name: `${prefix}_${name}`, type: 'gauge', help, samples };
  };
  return [
    of('waiting_calls', 'Calls waiting for a slot or a worker, across all clients.', ({ waiting }) => waiting),
    of('oldest_wait_seconds', 'How long the oldest waiting call has waited.', (queue) => queue.oldestWaitMs / 1_000),
    of('busy_slots', 'Slots with a running call, across all workers.', ({ busySlots }) => busySlots),
    of('slots', 'Concurrent calls or jobs that all active workers can run.', ({ slots }) => slots),
  ];
}

function groupMetrics(groups: readonly GroupStatus[], waiting: readonly WaitingGroup[]): Metric[] {
  if (groups.length === 0) return [];
  return [
    gauge(groups, 'raft_is_leader', '1 if this director leads the group.', ({ role }) => Number(role === 'leader')),
    gauge(groups, 'raft_has_leader', '1 while this director knows a leader.', ({ leader }) =>
      Number(leader !== undefined),
    ),
    rolesOf(groups),
    gauge(groups, 'raft_term', 'Latest Raft term that this director knows; elections raise it.', ({ term }) => term),
    gauge(groups, 'raft_commit_index', 'Index of the last entry known to be committed.', (group) => group.commitIndex),
    gauge(groups, 'raft_applied_index', 'Index of the last entry applied to the state.', (group) => group.appliedIndex),
    gauge(groups, 'raft_last_index', 'Index of the last entry in the log.', ({ lastIndex }) => lastIndex),
    gauge(groups, 'raft_durable_lag', 'Log entries that are not on disk yet.', ({ durableLag }) => durableLag),
    gauge(
      groups,
      'raft_snapshot_index',
      'Index of the last entry in the newest snapshot.',
      (group) => group.snapshotIndex,
    ),
    gauge(groups, 'raft_disk_full', '1 while the disk has no space for new entries.', ({ isDiskFull }) =>
      Number(isDiskFull),
    ),
    membersOf(groups),
    lagOf(groups),
    waitingOf(waiting),
    ...groupCounters(groups),
  ];
}

function gauge(
  groups: readonly GroupStatus[],
  name: string,
  help: string,
  read: (group: GroupStatus) => number,
): Metric {
  const samples = groups.map((group) => ({ labels: { group: group.name }, value: read(group) }));
  return { name, type: 'gauge', help, samples };
}

function rolesOf(groups: readonly GroupStatus[]): Metric {
  const samples = groups.map(({ name, role }) => ({ labels: { group: name, role }, value: 1 }));
  return { name: 'raft_role', type: 'gauge', help: 'Role of this director in the group.', samples };
}

function membersOf(groups: readonly GroupStatus[]): Metric {
  const samples = groups.flatMap(({ name, members }) =>
    [...new Set(members.map(({ role }) => role))].sort().map((role) => ({
      labels: { group: name, role },
      value: members.filter((member) => member.role === role).length,
    })),
  );
  return { name: 'raft_members', type: 'gauge', help: 'Directors in the group, by their voting role.', samples };
}

/** Only the leader knows how much of the log the members have. */
function lagOf(groups: readonly GroupStatus[]): Metric {
  const samples = groups.flatMap(({ name, lastIndex, members }) =>
    members.flatMap(({ node, match }) => {
      return match === undefined
        ? []
        : [{ labels: { group: name, member: node }, value: Math.max(0, lastIndex - match) }];
    }),
  );
  const help = 'Log entries that a member does not have yet, at the leader.';
  return { name: 'raft_member_lag_entries', type: 'gauge', help, samples };
}

/** Creates the reporter for the data that `flotilla top` and the dashboard show. */
export function reporterOf({ runtime, server, cluster }: ClusterHandlersDependencies): NodeReporter {
  return new NodeReporter({
    ...runtime,
    identity: { id: runtime.identity.id, role: 'director' },
    server,
    paths: (countMax) => pathsOf(cluster()?.gossip.node, countMax),
    groups: () => workOf(cluster()),
  });
}

function workOf(cluster: ClusterRuntime | undefined): GroupWork[] {
  const groups = [...(cluster?.groups.all.values() ?? [])].slice(0, LIMITS.measuredGroupsMax);
  return groups.flatMap(({ name, group: { durations } }) =>
    (['write', 'proposal', 'apply', 'snapshot'] as const).map((work) => {
      return { group: name, work, latency: durations[work] };
    }),
  );
}

function waitingOf(groups: readonly WaitingGroup[]): Metric {
  const begun = groups.filter(({ hasBegun }) => hasBegun).length;
  return {
    name: 'raft_groups_waiting',
    type: 'gauge',
    help: 'Groups that this director has not joined: not bootstrapped yet, or running without it.',
    samples: [
      { labels: { state: 'not_begun' }, value: groups.length - begun },
      { labels: { state: 'begun' }, value: begun },
    ],
  };
}

/** Converts the counters of all groups to metrics: one metric for each counter, with one sample for each label. */
function groupCounters(all: readonly GroupStatus[]): Metric[] {
  const metrics = new Map<string, Metric>();
  for (const { label, groups } of measuredGroups(all)) {
    for (const metric of countersOf(sumOfCounters(groups), 'raft_', { group: label }, PROTOCOL_COUNTER_HELP)) {
      metrics.set(metric.name, {
        ...metric,
        samples: [...(metrics.get(metric.name)?.samples ?? []), ...metric.samples],
      });
    }
  }
  return [...metrics.values()];
}

function sumOfCounters(groups: readonly GroupStatus[]): Record<string, number> {
  const sumOf = (name: string): number => groups.reduce((sum, { counters }) => sum + (counters[name] ?? 0), 0);
  return Object.fromEntries(Object.keys(groups[0]?.counters ?? {}).map((name) => [name, sumOf(name)]));
}

function livenessOf({ liveness }: ClusterRuntime): Metric {
  const samples = Object.entries(liveness.counts()).map(([state, value]) => ({ labels: { state }, value }));
  return {
    name: 'workers_liveness',
    type: 'gauge',
    help: 'Workers that are alive, busy, suspected or failed.',
    samples,
  };
}

function metadataMetrics(metadata: MetadataStatus | undefined): Metric[] {
  if (metadata === undefined) return [];
  const { keys, bytes, memoryBytes, fullness } = metadata;
  const of = (name: string, help: string, value: number): Metric => single('gauge', `metadata_${name}`, help, value);
  return [
    of('keys', 'Keys in the metadata store, including internal keys.', keys),
    of('size_bytes', 'Size of all keys and values, including their history.', bytes),
    of('memory_bytes', 'Memory used by keys and values on this director.', memoryBytes),
    of('fullness_ratio', 'Fraction of the key-value quota in use. Writes are rejected at 1 or above.', fullness),
  ];
}

/** All directors report the outcome of the latest scheduled backups, so an alert needs only one of them. */
function backupMetrics(backups: BackupStatus | undefined, wallMs: number): Metric[] {
  if (backups === undefined) return [];
  const { intervalMs, last, failure } = backups;
  const of = (name: string, help: string, value: number): Metric => single('gauge', `backup_${name}`, help, value);
  return [
    of('interval_seconds', 'Time between two scheduled backups.', intervalMs / 1_000),
    of('failed', '1 if the last attempt at a scheduled backup has failed.', Number(failure !== undefined)),
    ...(last === undefined
      ? []
      : [
          of('last_success_timestamp_seconds', 'When the last scheduled backup was verified.', last.atMs / 1_000),
          of('age_seconds', 'Time since the last scheduled backup was verified.', (wallMs - last.atMs) / 1_000),
          of('size_bytes', 'Size of the last scheduled backup.', last.sizeBytes),
        ]),
  ];
}

/** Returns all metrics of a director. */
export function measureDirector(deps: ClusterHandlersDependencies): Metric[] {
  const { runtime } = deps;
  const cluster = deps.cluster();
  const status = statusOf(deps);
  const { disk } = status;
  const groups = [...(cluster?.groups.all.values() ?? [])];
  return [
    ...commonMetrics(runtime, 'director'),
    ...serverMetrics(deps.server()),
    ...directorMetrics(status),
    ...metadataMetrics(status.metadata),
    ...backupMetrics(status.backups, runtime.clock.wallMs()),
    ...workMetrics(groups),
    ...(cluster === undefined
      ? []
      : [
          livenessOf(cluster),
          ...countersOf(cluster.network.counters, 'raft_network_', undefined, PROTOCOL_COUNTER_HELP),
        ]),
    ...gossipMetrics(cluster?.gossip.node),
    ...(disk === undefined
      ? []
      : [
          single('gauge', 'disk_free_bytes', 'Free space of the disk with the data directory.', disk.freeBytes),
          single('gauge', 'disk_size_bytes', 'Size of the disk with the data directory.', disk.sizeBytes),
        ]),
  ];
}

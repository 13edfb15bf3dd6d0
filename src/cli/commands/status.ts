import type { Command } from 'commander';
import {
  type BackupStatus,
  type ClusterMember,
  type ClusterStatus,
  FREE_SPACE,
  fallbacksOf,
  formatProblem,
  formatTransports,
  formatVerdict,
  type GroupMember,
  type GroupStatus,
  type GroupView,
  groupBy,
  groupViews,
  isForeign,
  type MetadataStatus,
  type NodeReport,
  type QueueStatus,
  type Survey,
  transportName,
  type WaitingGroup,
} from '../../admin/index.js';
import { escapeText, formatDuration } from '../../base/index.js';
import type { PartitionsStatus } from '../../partitions/index.js';
import { withDirectors } from '../connect-client.js';
import { EXIT_OK, type Finish } from '../failure.js';
import { addConnect, type ConnectFlags } from '../input/shared-options.js';
import { formatBytes, formatCount, formatPairs, formatTable, orDash, type TableColumn } from '../output/format.js';
import { print, printJson } from '../output/print.js';
import { surveyCluster } from '../survey-cluster.js';

interface StatusFlags extends ConnectFlags {
  readonly verbose: boolean;
  readonly all: boolean;
}

export function addStatus(program: Command, finish: Finish): void {
  const command = program
    .command('status')
    .description(
      'Report whether the cluster is healthy and, if not, what to do. Then show one director and all Raft groups. Works without a leader.',
    );
  command.option(
    '--verbose',
    'also print the feature level, the use of UDP GSO and long packets, and the counters of the director',
    false,
  );
  command.option('--all', 'query every node, not a sample of 200; implied by --json', false);
  addConnect(command).action((flags: StatusFlags) => finish(runStatus(flags)));
}

async function runStatus(flags: StatusFlags): Promise<number> {
  const cluster = await withDirectors(flags, (directors, timeoutMs) =>
    surveyCluster(directors, timeoutMs, { all: flags.all || flags.json, withJobs: flags.json }),
  );
  const { survey, wallMs, members, queried, reports, problems, warnings, jobBacklogs, partitions = [] } = cluster;
  const nodesLeftOut = members.length - queried.length;
  // The first part of the output is about the first director of --connect that answered.
  const asked = flags.connect.map((named) => survey.answering.find(({ address }) => address === named)).find(Boolean);
  const status = (asked ?? survey.answering[0])?.status;
  if (status === undefined) return EXIT_OK;
  const fallbacks = fallbacksOf(reports);
  const json = { ...status, problems, warnings, fallbacks, jobBacklogs, directors: directorsJson(survey) };
  if (flags.json) printJson(partitions.length === 0 ? json : { ...json, partitions });
  else {
    const details = flags.verbose ? [formatDetails(status), ...counters(status)] : [];
    const notes = [
      ...warnings.map((warning) => formatProblem('WARNING', warning, wallMs)),
      ...fallbacks.map((fallback) => formatProblem('FALLBACK', fallback, wallMs)),
    ];
    if (nodesLeftOut > 0) {
      notes.push(
        `NOTE: failing calls, CPU starvation, certificates and transports were checked on ${queried.length} of ${formatCount(members.length)} nodes: --all checks every node`,
      );
    }
    const verdict = [formatVerdict(problems, survey, wallMs), ...notes].join('\n');
    const parts = [
      verdict,
      formatStatus(status, members, transportsOf(status, reports)),
      ...formatQueues(status.queues),
      ...(partitions.length === 0 ? [] : [formatTable(PARTITION_COLUMNS, partitions)]),
    ];
    print([...parts, ...groups(survey), ...details].join('\n\n'));
  }
  return EXIT_OK;
}

/** Falls back to the queried director's transport, because through a tunnel no other node is reachable. */
function transportsOf({ transport }: ClusterStatus, reports: readonly NodeReport[]): string | undefined {
  return formatTransports(reports) ?? (transport && transportName(transport));
}

function formatStatus(
  status: ClusterStatus,
  members: readonly ClusterMember[],
  transports: string | undefined,
): string {
  const { id, address, version, clusterId, uptimeMs, workers, disk, metadata, backups } = status;
  return formatPairs([
    ['cluster', clusterId ?? 'none yet: the director is still bootstrapping or joining it'],
    ['director', id],
    ['address', address],
    ['version', version],
    ['uptime', formatDuration(uptimeMs)],
    ['workers', formatWorkers(workers, members)],
    ...(disk === undefined ? [] : [['disk', formatDisk(disk)] as const]),
    ...(metadata === undefined ? [] : [['metadata', formatMetadata(metadata)] as const]),
    ...(backups === undefined ? [] : [['backup', formatBackups(backups)] as const]),
    ...(transports === undefined ? [] : [['transport', transports] as const]),
  ]);
}

function formatDetails({
  featureLevel,
  leaseMs,
  registry,
  inFlight,
  segmentation,
  longPackets,
}: ClusterStatus): string {
  return formatPairs([
    ...(featureLevel === undefined ? [] : [['feature level', String(featureLevel)] as const]),
    ['lease', formatDuration(leaseMs)],
    ['registry', `revision ${registry.revision}, ${registry.watchers} watching, epoch ${registry.epoch}`],
    ['calls', `${inFlight} in flight`],
    ...(segmentation === undefined ? [] : [['datagrams', formatSegmentation(segmentation)] as const]),
    ...(longPackets === undefined ? [] : [['long packets', formatLongPackets(longPackets)] as const]),
  ]);
}

function formatWorkers({ active, draining }: ClusterStatus['workers'], members: readonly ClusterMember[]): string {
  const { length } = members.filter(({ state, unready }) => state === 'active' && unready !== undefined);
  return `${active} active${length === 0 ? '' : ` (${length} not ready)`}, ${draining} draining`;
}

/** A table of the methods with slots or waiting calls, if there are any. */
export function formatQueues(queues: readonly QueueStatus[] = []): string[] {
  return queues.length === 0 ? [] : [formatTable(QUEUE_COLUMNS, queues)];
}

function formatOwners({ owners }: PartitionsStatus): string {
  const listed = owners.slice(0, OWNERS_MAX).map(({ worker, partitions }) => `${worker} (${partitions.length})`);
  return `${listed.join(', ') || '-'}${owners.length > OWNERS_MAX ? ` and ${owners.length - OWNERS_MAX} more` : ''}`;
}

function formatDisk({ freeBytes, sizeBytes }: NonNullable<ClusterStatus['disk']>): string {
  return `${formatBytes(freeBytes)} free, ${Math.floor((freeBytes / sizeBytes) * 100)} %`;
}

function formatMetadata({ keys, memoryBytes, fullness }: MetadataStatus): string {
  const percent = Math.floor(fullness * 100);
  return `${formatCount(keys)} keys in ${formatBytes(memoryBytes)} of memory, ${percent} % of the quota`;
}

function formatBackups({ intervalMs, last, failure }: BackupStatus): string {
  const every = `every ${formatDuration(intervalMs)}`;
  const made =
    last === undefined
      ? 'none yet'
      : `the last one ${formatDuration(Math.max(0, Date.now() - last.atMs))} ago at ${last.director}, ${formatBytes(last.sizeBytes)}`;
  return failure === undefined ? `${every}; ${made}` : `${every}; ${made}; FAILED at ${failure.director}`;
}

function formatSegmentation(segmentation: string): string {
  return segmentation === 'on' ? 'batched with UDP GSO and GRO' : `one by one (${segmentation})`;
}

function formatLongPackets(status: NonNullable<ClusterStatus['longPackets']>): string {
  const { connections, reason, fragmentsSent, fragmentsReceived } = status;
  if (connections === 'off') return `off (${reason})`;
  const counts = `${formatCount(fragmentsSent)} fragments sent, ${formatCount(fragmentsReceived)} received`;
  const which = connections === 'directors' ? 'bulk and director' : connections;
  return `on for ${which} connections with private addresses; ${fragmentsSent + fragmentsReceived === 0 ? 'none so far' : counts}`;
}

function groups(survey: Survey): string[] {
  return [...groupViews(survey).map((view) => formatGroup(view, survey)), ...formatWaitingGroups(survey)];
}

/** A director's non-zero counters. */
function counters(status: ClusterStatus): string[] {
  const counted = Object.entries(status.counters).filter(([, count]) => count !== 0);
  if (counted.length === 0) return [];
  return [formatPairs(counted.map(([name, count]) => [name, formatCount(count)] as const))];
}

function directorsJson({ answering, silent }: Survey): unknown[] {
  return [
    ...answering.map(({ status: { id, address, version, uptimeMs, groups, waitingGroups = [] } }) => ({
      id,
      address,
      version,
      uptimeMs,
      groups,
      waitingGroups,
    })),
    ...silent.map(({ address, error: { code, reason, message } }) => ({ address, error: { code, reason, message } })),
  ];
}

interface MemberRow {
  /** What the leader reports about the member. */
  readonly member: GroupMember;
  /** What the member reports about itself; `undefined` when it did not answer. */
  readonly own: GroupStatus | undefined;
  /** Whether another cluster answers at the member's address. */
  readonly isDisplaced: boolean;
}

/** One group as text: a summary, a table with a row for each member, and the directors that did not answer. */
export function formatGroup({ group, leader }: GroupView, survey: Survey): string {
  const { answering, silent } = survey;
  const rows = group.members.map((member): MemberRow => {
    const answer = answering.find(({ status }) => status.id === member.node);
    const own = answer?.status.groups.find(({ id }) => id === group.id);
    return { member, own, isDisplaced: isForeign(survey, member.address) };
  });
  const head = [
    `group ${group.id} (${group.name})`,
    leaderText(group, leader !== undefined),
    `term ${group.term}`,
    `commit ${formatCount(group.commitIndex)} of ${formatCount(group.lastIndex)}`,
    `snapshot ${formatCount(group.snapshotIndex)}`,
  ].join(', ');
  const known = new Set(group.members.map(({ address }) => address));
  // An unresponsive member has a row in the table. Other unresponsive addresses, such as one given with --connect, are
  // listed below it.
  const notes = silent
    .filter(({ address, error }) => !known.has(address) && error.reason !== 'CLUSTER_MISMATCH')
    .map(({ address, error }) => `${address} does not answer: ${error.message}`);
  const full = rows
    .filter(({ own }) => own?.isDiskFull === true)
    .map(({ member }) => `the disk of ${member.node} is full: ${FREE_SPACE}, or delete keys and compact their history`);
  return [escapeText(head), formatTable(MEMBER_COLUMNS, rows), ...[...full, ...notes].map(escapeText)].join('\n');
}

function leaderText({ leader }: GroupStatus, answered: boolean): string {
  if (leader === undefined) return 'NO LEADER: too few directors can reach one another';
  return answered ? `leader ${leader}` : `leader ${leader}, which does not answer`;
}

function roleOf({ member, own }: MemberRow): string {
  return own?.role === 'leader' ? 'leader' : member.role;
}

function stateOf({ own, isDisplaced }: MemberRow): string {
  if (own === undefined) return isDisplaced ? 'other cluster' : 'no answer';
  return own.isDiskFull ? 'disk full' : 'up';
}

/** One text for each group in which some director does not take part yet; none when every director runs every group. */
export function formatWaitingGroups({ answering }: Survey): string[] {
  const seen = answering.flatMap(({ status }) =>
    (status.waitingGroups ?? []).map((group) => ({ director: status.id, group })),
  );
  const byId = [...groupBy(seen, ({ group }) => group.id)].sort(([a], [b]) => a - b);
  return byId.map(([id, reports]) => {
    // A director whose options do not name the group calls it `group-ID`.
    const named = reports.find(({ group }) => group.name !== `group-${id}`) ?? reports[0];
    const lines = reports.flatMap(({ director, group }) => stateAt(director, group));
    return [`group ${id} (${named.group.name})`, ...new Set(lines)].map(escapeText).join('\n');
  });
}

/** The state of a group as one director reports it. */
function stateAt(director: string, { hasBegun, missing, problem }: WaitingGroup): string[] {
  if (problem !== undefined) return [`${director} does not take part: ${problem}`];
  if (hasBegun) return [`does not run on ${director} yet`];
  if (missing.length === 0) return ['is about to start'];
  return [
    `is waiting until these directors are restarted, one at a time, with the group in their options: ${missing.join(', ')}`,
  ];
}

const QUEUE_COLUMNS: readonly TableColumn<QueueStatus>[] = [
  { title: 'METHOD', value: ({ method }) => method },
  { title: 'WAITING', value: ({ waiting }) => formatCount(waiting), align: 'right' },
  {
    title: 'OLDEST WAIT',
    value: ({ waiting, oldestWaitMs }) => (waiting === 0 ? '-' : formatDuration(oldestWaitMs)),
    align: 'right',
  },
  { title: 'BUSY SLOTS', value: ({ busySlots }) => formatCount(busySlots), align: 'right' },
  {
    title: 'SLOTS',
    value: ({ slots, isUnlimited }) => (isUnlimited ? 'no limit' : formatCount(slots)),
    align: 'right',
  },
];

const PARTITION_COLUMNS: readonly TableColumn<PartitionsStatus>[] = [
  { title: 'SERVICE', value: ({ name }) => name },
  { title: 'PARTITIONS', value: ({ count }) => formatCount(count), align: 'right' },
  { title: 'OPENING', value: ({ opening }) => formatCount(opening.length), align: 'right' },
  { title: 'NO OWNER', value: ({ unowned }) => formatCount(unowned.length), align: 'right' },
  { title: 'OWNERS', value: formatOwners },
];
const OWNERS_MAX = 8;

const MEMBER_COLUMNS: readonly TableColumn<MemberRow>[] = [
  { title: 'DIRECTOR', value: ({ member }) => member.node },
  { title: 'MEMBER', value: ({ member }) => String(member.id), align: 'right' },
  { title: 'ROLE', value: roleOf },
  { title: 'ADDRESS', value: ({ member }) => orDash(member.address, String) },
  { title: 'STATE', value: stateOf },
  { title: 'MATCH', value: ({ member, own }) => orDash(member.match ?? own?.lastIndex, formatCount), align: 'right' },
  { title: 'APPLIED', value: ({ own }) => orDash(own?.appliedIndex, formatCount), align: 'right' },
  { title: 'LAG', value: ({ own }) => orDash(own?.durableLag, formatCount), align: 'right' },
  {
    title: 'CAUGHT UP',
    value: ({ member }) => orDash(member.isCaughtUp, (isCaughtUp) => (isCaughtUp ? 'yes' : 'no')),
  },
  { title: 'SILENT', value: ({ member }) => orDash(member.silentMs, formatDuration), align: 'right' },
];

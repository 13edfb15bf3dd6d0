import type { Command } from 'commander';
import {
  askDirectors,
  type BackupStatus,
  type ClusterStatus,
  formatVerdict,
  GRACE_MS,
  groupViews,
  type MetadataStatus,
  problemsOf,
  type Survey,
} from '../../admin/index.js';
import { formatDuration } from '../../base/index.js';
import { formatGroup } from '../cluster/group-table.js';
import { formatWaitingGroups } from '../cluster/waiting-groups.js';
import { withDirectors } from '../connect-client.js';
import { EXIT_OK } from '../failure.js';
import { addConnect, addJson, type ConnectFlags, type JsonFlags } from '../input/shared-options.js';
import { formatBytes } from '../output/format-bytes.js';
import { print, printJson } from '../output/print.js';
import { formatPairs } from '../output/table.js';
import type { Finish } from './finish.js';

interface StatusFlags extends ConnectFlags, JsonFlags {
  readonly verbose: boolean;
}

export function addStatus(program: Command, finish: Finish): void {
  const command = program
    .command('status')
    .description(
      'Say whether the cluster is well and, if not, what to do. Then show a director and all groups of directors. Works without a leader.',
    );
  command.option('--verbose', 'also print the counters of the director', false);
  addJson(addConnect(command)).action((flags: StatusFlags) => finish(runStatus(flags)));
}

async function runStatus(flags: StatusFlags): Promise<number> {
  const { survey, members, reports } = await withDirectors(flags, async (directors) => {
    const survey = await askDirectors(directors, GRACE_MS.all);
    // Without an answer there is nothing to say about the workers.
    const members = await directors.members({ timeoutMs: MEMBERS_MS }).catch(() => []);
    return { survey, members, reports: await directors.reports(members, { timeoutMs: MEMBERS_MS }) };
  });
  const problems = problemsOf(survey, members, Date.now(), reports);
  // The first part of the output is about the first director of --connect that answered.
  const asked = flags.connect.map((named) => survey.answering.find(({ address }) => address === named)).find(Boolean);
  const status = (asked ?? survey.answering[0])?.status;
  if (status === undefined) return EXIT_OK;
  if (flags.json) printJson({ ...status, problems, directors: directorsJson(survey) });
  else {
    const details = flags.verbose ? counters(status) : [];
    print([formatVerdict(problems, survey), formatStatus(status), ...groups(survey), ...details].join('\n\n'));
  }
  return EXIT_OK;
}

function formatStatus(status: ClusterStatus): string {
  const { id, address, version, featureLevel, clusterId, uptimeMs, leaseMs, workers, registry, inFlight } = status;
  const { segmentation, longPackets, disk, metadata, backups } = status;
  return formatPairs([
    ['cluster', clusterId ?? 'none yet: the director is still founding or joining it'],
    ['director', id],
    ['address', address],
    ['version', featureLevel === undefined ? version : `${version}, feature level ${featureLevel}`],
    ['uptime', formatDuration(uptimeMs)],
    ['workers', `${workers.active} active, ${workers.draining} draining`],
    ['lease', formatDuration(leaseMs)],
    ['registry', `revision ${registry.revision}, ${registry.watchers} watching, epoch ${registry.epoch}`],
    ['calls', `${inFlight} in progress`],
    ...(disk === undefined ? [] : [['disk', formatDisk(disk)] as const]),
    ...(metadata === undefined ? [] : [['metadata', formatMetadata(metadata)] as const]),
    ...(backups === undefined ? [] : [['backup', formatBackups(backups)] as const]),
    ...(segmentation === undefined ? [] : [['datagrams', formatSegmentation(segmentation)] as const]),
    ...(longPackets === undefined ? [] : [['long packets', formatLongPackets(longPackets)] as const]),
  ]);
}

function formatDisk({ freeBytes, sizeBytes }: NonNullable<ClusterStatus['disk']>): string {
  return `${formatBytes(freeBytes)} free, ${Math.floor((freeBytes / sizeBytes) * 100)} %`;
}

function formatMetadata({ keys, memoryBytes, fullness }: MetadataStatus): string {
  const percent = Math.floor(fullness * 100);
  return `${keys.toLocaleString('en')} keys in ${formatBytes(memoryBytes)} of memory, ${percent} % of their room`;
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
  return segmentation === 'on' ? 'cut and joined by the kernel' : `one by one (${segmentation})`;
}

function formatLongPackets(status: NonNullable<ClusterStatus['longPackets']>): string {
  const { connections, reason, fragmentsSent, fragmentsReceived } = status;
  if (connections === 'off') return `off (${reason})`;
  const counts = `${fragmentsSent.toLocaleString('en')} fragments sent, ${fragmentsReceived.toLocaleString('en')} received`;
  const which = connections === 'directors' ? 'bulk and director' : connections;
  return `on for ${which} connections with private addresses; ${fragmentsSent + fragmentsReceived === 0 ? 'none so far' : counts}`;
}

function groups(survey: Survey): string[] {
  return [...groupViews(survey).map((view) => formatGroup(view, survey)), ...formatWaitingGroups(survey)];
}

/** The counters of a director that are not zero. */
function counters(status: ClusterStatus): string[] {
  const counted = Object.entries(status.counters).filter(([, count]) => count !== 0);
  if (counted.length === 0) return [];
  return [formatPairs(counted.map(([name, count]) => [name, count.toLocaleString('en')] as const))];
}

function directorsJson({ answering, silent }: Survey): unknown[] {
  return [
    ...answering.map(({ status: { id, address, version, uptimeMs, groups, waitingGroups = [] } }) => ({
      ...{ id, address, version, uptimeMs, groups, waitingGroups },
    })),
    ...silent.map(({ address, error: { code, reason, message } }) => ({ address, error: { code, reason, message } })),
  ];
}

const MEMBERS_MS = 2_000;

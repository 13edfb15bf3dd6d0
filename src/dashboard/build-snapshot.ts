import {
  type ClusterMember,
  fallbacksOf,
  formatTransports,
  isStarved,
  type NodeReport,
  type Observation,
  partitionedPairs,
  reportsByGroup,
  type Survey,
} from '../admin/index.js';
import { LatencyHistogram } from '../base/index.js';
import { type NodeActivity, userCalls } from '../node/index.js';
import type { NodeAnswer } from './node-answers.js';
import type { ClusterSnapshot, GroupMemberView, GroupView, MethodView, NodeView, PathView } from './snapshot.js';
import type { DashboardSource } from './source.js';

/** A snapshot before it is adapted to a reader. All readers share it, so it must not be modified. */
export interface SharedSnapshot extends Omit<ClusterSnapshot, 'verdict' | 'metadata' | 'hasActions'> {
  readonly observation: Observation;
}

/** Builds the page's data from the list of all members and the latest answers of the polled ones. */
export function buildSnapshot(
  source: DashboardSource,
  answers: readonly NodeAnswer[],
  members: readonly ClusterMember[],
  partitions: Observation['partitions'],
): SharedSnapshot {
  const { clock, id } = source;
  const nowMs = clock.nowMs();
  const own = source.status();
  const recent = answers.filter((answer) => !isSilent(answer, nowMs));
  const reports = recent.flatMap(({ member, activity }) => (activity === undefined ? [] : [{ member, activity }]));
  const leader = own.groups.find((group) => group.id === 0)?.leader;
  return {
    atMs: clock.wallMs(),
    director: id,
    version: own.version,
    clusterId: own.clusterId,
    observation: { survey: surveyOf(answers, nowMs), members, reports, partitions, wallMs: clock.wallMs() },
    transports: formatTransports(reports),
    fallbacks: fallbacksOf(reports),
    nodes: answers.map((answer) => nodeView(answer, leader, nowMs)),
    nodesLeftOut: members.length - answers.length,
    paths: pathsOf(reports),
    methods: methodsOf(members, answers, reports),
    queues: (own.queues ?? []).slice(0, METHODS_MAX),
    groups: groupsOf(recent),
    events: own.events ?? [],
  };
}

/** An old answer alone proves nothing, because the node may not have been polled since. */
function isSilent({ answeredMs, error }: NodeAnswer, nowMs: number): boolean {
  return error !== undefined && (answeredMs === undefined || nowMs - answeredMs > SILENT_MS);
}

/** The same survey that `flotilla status` uses, so that both reach the same verdict. */
function surveyOf(answers: readonly NodeAnswer[], nowMs: number): Survey {
  const directors = answers.filter(({ member }) => member.role === 'director');
  return {
    answering: directors.flatMap((answer) => {
      const { status, member } = answer;
      return status === undefined || isSilent(answer, nowMs) ? [] : [{ address: member.address, status }];
    }),
    silent: directors.flatMap((answer) => {
      const { error, member } = answer;
      return error === undefined || !isSilent(answer, nowMs) ? [] : [{ address: member.address, ok: false, error }];
    }),
  };
}

function nodeView(answer: NodeAnswer, leader: string | undefined, nowMs: number): NodeView {
  const { member, activity, previous } = answer;
  const { id, role, address, version, tags } = member;
  const common = {
    id,
    address,
    version,
    tags,
    ...(member.unready === undefined ? {} : { unready: member.unready }),
    role: role as NodeView['role'],
    isLeader: role === 'director' && id === leader,
  };
  const silent = isSilent(answer, nowMs);
  const state = stateOf(answer, silent);
  if (activity === undefined || silent) return { ...common, state };
  const { stats, history, certificateNotAfterMs } = activity;
  const { inFlight, latency } = userCalls(stats);
  return {
    ...common,
    state,
    uptimeMs: stats.uptimeMs,
    ...ratesOf(activity, previous),
    inFlight,
    ...latency,
    load: history.load.at(-1),
    delayMs: stats.loopDelayMs?.maxMs,
    certificateNotAfterMs,
  };
}

function stateOf({ member, activity }: NodeAnswer, silent: boolean): NodeView['state'] {
  if (member.liveness === 'suspected' || member.liveness === 'failed') return member.liveness;
  if (silent) return 'silent';
  if (member.state === 'active' && member.unready !== undefined) return 'unready';
  if (activity !== undefined && isStarved(activity.stats)) return 'starved';
  return member.state === 'draining' ? 'draining' : 'well';
}

function ratesOf({ stats }: NodeActivity, previous: NodeActivity | undefined) {
  const seconds = (stats.uptimeMs - (previous?.stats.uptimeMs ?? stats.uptimeMs)) / 1_000;
  if (previous === undefined || seconds <= 0) return {};
  const rate = (count: 'started' | 'failed'): number =>
    Math.max(0, userCalls(stats)[count] - userCalls(previous.stats)[count]) / seconds;
  return { callsPerS: rate('started'), failuresPerS: rate('failed') };
}

/**
 * Round-trip times among the directors, the first workers, and nodes with a broken link; a large cluster has too many
 * pairs to show all. The faster direction is used, because a busy node's measurement includes its own delay.
 */
function pathsOf(all: readonly (NodeReport & { readonly activity: NodeActivity })[]): PathView[] {
  const pairs = partitionedPairs(all).slice(0, PARTITIONED_PAIRS_MAX);
  const partitioned = new Set(pairs.map((pair) => pair.join(' ')));
  const ends = new Set(pairs.flat());
  const reports = all.filter(({ member: { id } }, at) => at < PATH_NODES_MAX || ends.has(id));
  const between = new Map(
    reports.flatMap(({ member, activity }) =>
      activity.paths.map(({ to, roundTripMs }) => [`${member.id} ${to}`, roundTripMs] as const),
    ),
  );
  return reports.flatMap(({ member: { id } }, at) =>
    reports.slice(at + 1).flatMap(({ member: { id: other } }): PathView[] => {
      const there = between.get(`${id} ${other}`);
      const back = between.get(`${other} ${id}`);
      const roundTripMs = Math.min(there ?? Number.POSITIVE_INFINITY, back ?? Number.POSITIVE_INFINITY);
      const isCut = partitioned.has(`${id} ${other}`);
      if (!Number.isFinite(roundTripMs)) return isCut ? [{ from: id, to: other, isCut }] : [];
      return [{ from: id, to: other, roundTripMs, isCut }];
    }),
  );
}

/** Methods that workers serve, that were called in the last few minutes, or that clients call but no worker serves. */
function methodsOf(
  members: readonly ClusterMember[],
  answers: readonly NodeAnswer[],
  reports: readonly { readonly activity: NodeActivity }[],
): MethodView[] {
  const methods = new Map<string, { workers: number; failed: number; missed: number; latency: LatencyHistogram }>();
  const of = (name: string) => {
    const known = methods.get(name) ?? { workers: 0, failed: 0, missed: 0, latency: new LatencyHistogram() };
    methods.set(name, known);
    return known;
  };
  for (const member of members) {
    const isActive = member.state === 'active' && member.unready === undefined && member.liveness !== 'failed';
    for (const name of member.methods) of(name).workers += Number(isActive);
  }
  for (const { activity } of reports) {
    for (const { method, failed, buckets } of activity.methods) {
      const sum = of(method);
      sum.failed += failed;
      sum.latency.addFilled(buckets);
    }
  }
  for (const { status } of answers) for (const { method, calls } of status?.missing ?? []) of(method).missed += calls;
  return [...methods]
    .map(([name, { workers, failed, missed, latency }]) => {
      const { count, p50Ms, p99Ms } = latency.snapshot();
      return { name, workers, calls: count, failed, missed, ...(count === 0 ? {} : { p50Ms, p99Ms }) };
    })
    .sort((a, b) => Number(a.workers > 0) - Number(b.workers > 0) || b.calls - a.calls || (a.name < b.name ? -1 : 1))
    .slice(0, METHODS_MAX);
}

/** The Raft groups, each as its leader sees it, with the members' own reports. */
function groupsOf(answers: readonly NodeAnswer[]): GroupView[] {
  return reportsByGroup(answers).map((reports) => {
    const { id, name, term, leader, commitIndex, members, lastIndex } = reports[0].group;
    const views = members.map(({ node, role, match }): GroupMemberView => {
      const own = reports.find(({ answer }) => answer.member.id === node)?.group;
      const known = node === leader ? lastIndex : (match ?? own?.lastIndex);
      return {
        node,
        role: node === leader ? 'leader' : role,
        lag: known === undefined ? undefined : Math.max(0, lastIndex - known),
        isDiskFull: own?.isDiskFull ?? false,
        durations: durationsOf(answers, node, name),
      };
    });
    return { id, name, term, leader, commitIndex, members: views };
  });
}

function durationsOf(answers: readonly NodeAnswer[], node: string, name: string): GroupMemberView['durations'] {
  const works = answers.find(({ member }) => member.id === node && member.role === 'director')?.activity?.groups ?? [];
  const own = works.filter(({ group }) => group === name);
  return Object.fromEntries(own.map(({ work, durations: { p50Ms, p99Ms } }) => [work, { p50Ms, p99Ms }]));
}

/** How long the last answer of a node is shown although its polls fail. */
const SILENT_MS = 6_000;
const PATH_NODES_MAX = 24;
const PARTITIONED_PAIRS_MAX = 16;
const METHODS_MAX = 200;

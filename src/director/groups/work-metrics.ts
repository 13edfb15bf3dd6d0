import { LatencyHistogram, LIMITS } from '../../base/index.js';
import { durations, type LabelledLatency, type Metric, sizes } from '../../observability/index.js';
import type { GroupDurations } from '../../raft/index.js';
import type { NamedGroup } from './director-groups.js';

/** Metrics of this director's Raft groups: durations, queue lengths, and the reasons for leader changes. */
export function workMetrics(groups: readonly NamedGroup[]): Metric[] {
  if (groups.length === 0) return [];
  const of = (name: string, help: string, part: keyof GroupDurations): Metric =>
    durations(name, help, histogramsOf(groups, part));
  return [
    of('raft_disk_write_duration_seconds', 'Time until a log write was durable.', 'write'),
    of('raft_commit_duration_seconds', 'Time from a command to its commit: written and replicated.', 'commit'),
    of('raft_proposal_duration_seconds', 'Time from a command to its reply: committed and applied.', 'proposal'),
    of('raft_batch_wait_seconds', 'Time from the first command of a batch until the batch was proposed.', 'queue'),
    sizes('raft_batch_commands', 'Commands in each proposed log entry.', histogramsOf(groups, 'batchCommands')),
    of('raft_apply_duration_seconds', 'Time spent applying committed entries without yielding.', 'apply'),
    of('raft_snapshot_duration_seconds', 'Time to store a snapshot.', 'snapshot'),
    waiting(groups),
    byReason(groups, 'won', 'Times that this director became the leader, by what happened to the previous leader.'),
    byReason(groups, 'lost', 'Times that this director stepped down as leader, by reason.'),
  ];
}

function histogramsOf(all: readonly NamedGroup[], part: keyof GroupDurations): LabelledLatency[] {
  return measuredGroups(all).map(({ label, groups }) => {
    const latency = new LatencyHistogram();
    for (const { group } of groups) latency.merge(group.durations[part]);
    return { labels: { group: label }, latency };
  });
}

/** The number of queued and proposed commands. */
function waiting(groups: readonly NamedGroup[]): Metric {
  const samples = groups.flatMap(({ name, group }) => {
    const { queuedProposals, pendingProposals } = group.status();
    return [
      { labels: { group: name, state: 'queued' }, value: queuedProposals },
      { labels: { group: name, state: 'proposed' }, value: pendingProposals },
    ];
  });
  const help = 'Commands waiting to be proposed or applied.';
  return { name: 'raft_commands_waiting', type: 'gauge', help, samples };
}

function byReason(groups: readonly NamedGroup[], what: 'won' | 'lost', help: string): Metric {
  const samples = Object.keys(groups[0]?.group.leaderships[what] ?? {}).flatMap((key) => {
    const reason = key.replaceAll(/[A-Z]/g, (letter) => `_${letter.toLowerCase()}`);
    return groups.map(({ name, group }) => {
      const counts: Readonly<Record<string, number>> = group.leaderships[what];
      return { labels: { group: name, reason }, value: counts[key] ?? 0 };
    });
  });
  return { name: `raft_leaderships_${what}_total`, type: 'counter', help, samples };
}

/** Groups whose counters and histograms are added up under one value of the label `group`. */
export interface MeasuredGroups<Group> {
  readonly label: string;
  readonly groups: readonly Group[];
}

/**
 * Limits label cardinality: the first groups get a label each, and all others share one. Counters and histograms
 * produce 160 samples per label, so with 1,000 labels a scrape would be 13 MB and block the director for a second,
 * which is longer than an election timeout.
 *
 * @param all in start order, so that no group changes its label while the process runs
 */
export function measuredGroups<Group extends { readonly name: string }>(
  all: readonly Group[],
): MeasuredGroups<Group>[] {
  const own = all.slice(0, LIMITS.measuredGroupsMax).map((group) => ({ label: group.name, groups: [group] }));
  const others = all.slice(LIMITS.measuredGroupsMax);
  return others.length === 0 ? own : [...own, { label: '(others)', groups: others }];
}

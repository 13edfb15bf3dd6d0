import { certificateProblem, type NodeRuntime } from '../node/index.js';
import type { RaftGroup } from '../raft/index.js';
import type { ClusterRuntime } from './cluster-runtime.js';

export interface DirectorState {
  readonly runtime: Pick<NodeRuntime, 'endpoint' | 'clock'>;
  readonly cluster: Pick<ClusterRuntime, 'groups' | 'network'> | undefined;
  readonly isDraining: boolean;
  /** Whether the director answers calls to the registry and the metadata. */
  readonly isServing: boolean;
}

/**
 * Briefly describes why a director is not ready; `undefined` if it is ready. Readiness needs a leader, but no other
 * director to be ready, so directors that start together do not wait for each other's probes.
 */
export function directorProblem({ runtime, cluster, isDraining, isServing }: DirectorState): string | undefined {
  if (isDraining) return 'draining';
  if (cluster === undefined) return 'the director is still bootstrapping or joining its cluster';
  const groups = [...cluster.groups.all.values()];
  const named = (matches: (group: RaftGroup) => boolean): string =>
    groups.flatMap(({ name, group }) => (matches(group) ? [name] : [])).join(', ');
  const leaderless = named(({ leadership }) => leadership.leader === undefined);
  const behind = groups.flatMap(({ name, group }) => {
    const progress = snapshotProgress(group, cluster.network.snapshotBytesReceived(group.id)) ?? logProgress(group);
    return progress === undefined ? [] : [`${name} (${progress})`];
  });
  const full = named((group) => group.status().isDiskFull);
  if (leaderless !== '') return `no leader of ${leaderless}`;
  // A director with a full disk cannot catch up, so the disk is the cause to report.
  if (full !== '') return `the disk is full: ${full} accepts no writes`;
  if (behind.length > 0) return `still applying the log of ${behind.join(', ')}`;
  if (!isServing) return 'the director is still starting';
  return certificateProblem(runtime);
}

function snapshotProgress(group: RaftGroup, receivedBytes: number | undefined): string | undefined {
  if (group.isInstallingSnapshot)
    return `installing a snapshot, entry ${group.appliedIndex} of ${group.status().commit}`;
  return receivedBytes === undefined ? undefined : `receiving a snapshot, ${receivedBytes} bytes so far`;
}

/** How far a member that is behind has applied its log; `undefined` if it is not behind. */
function logProgress(group: RaftGroup): string | undefined {
  const { appliedIndex, commit } = group.status();
  const { isDone, targetIndex } = group.trackCatchUp();
  if (isDone) return commit - appliedIndex > BEHIND_ENTRIES ? `entry ${appliedIndex} of ${commit}` : undefined;
  if (targetIndex === undefined) return `entry ${appliedIndex}, waiting for the leader's commit index`;
  return `entry ${appliedIndex} of ${targetIndex}`;
}

/** A director that has caught up once, and then lags by this many entries, would serve stale data. */
const BEHIND_ENTRIES = 1_000;

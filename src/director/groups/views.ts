import * as v from 'valibot';
import { ClusterService } from '../../admin/index.js';
import { type NodeId, RpcError } from '../../base/index.js';
import { methodRef } from '../../rpc/index.js';
import type { GroupAdmissionDependencies } from './admission.js';

/** The answers of the other directors about the members of a group. */
export interface GroupViews {
  /** The number of directors that have answered, whether they run the group or not. */
  readonly answers: number;
  readonly views: readonly MembershipView[];
}

/** The state of a group on one director that runs it. */
export interface MembershipView {
  readonly commitIndex: number;
  /** The ids of the group's members. Empty on a director that has received no configuration yet. */
  readonly members: readonly number[];
}

/**
 * Returns a function that asks all other directors for the members of a group, through their status. This needs no
 * leader and changes nothing, but the answers may be stale. A director of another cluster, which may have taken over a
 * former address, is ignored.
 *
 * A status covers all groups, so concurrent queries for several groups share one request per director.
 */
export function groupViewer(
  deps: GroupAdmissionDependencies,
  cluster: string,
): (group: number, signal: AbortSignal) => Promise<GroupViews> {
  let asking: Promise<readonly DirectorStatus[]> | undefined;
  return async (group, signal) => {
    asking ??= askAll(deps, cluster, signal).finally(() => {
      asking = undefined;
    });
    const answers = await asking;
    const views = answers.flatMap(({ groups }) => groups.filter(({ id }) => id === group));
    return {
      answers: answers.length,
      views: views.map(({ commitIndex, members }) => ({ commitIndex, members: members.map(({ id }) => id) })),
    };
  };
}

async function askAll(
  { others, call }: GroupAdmissionDependencies,
  cluster: string,
  signal: AbortSignal,
): Promise<readonly DirectorStatus[]> {
  const replies = await Promise.allSettled(
    others().map(async (to: NodeId) => v.parse(statusSchema, await call(to, STATUS, {}, { ...OPTIONS, signal }))),
  );
  return replies
    .flatMap((reply) => (reply.status === 'fulfilled' ? [reply.value] : []))
    .filter(({ clusterId }) => clusterId === cluster);
}

/**
 * Returns whether any director reports that `member` was removed, that is, has a later configuration without it. The
 * member id is the log index of the entry that added it, so views with a lower commit index are ignored.
 */
export function isRemoved({ views }: GroupViews, member: number): boolean {
  return views.some(
    ({ commitIndex, members }) => commitIndex >= member && members.length > 0 && !members.includes(member),
  );
}

/**
 * Returns whether a founder (an initial member of the group) was removed before it started the group.
 *
 * A removal needs a majority of the founders. So when enough directors answer, at least one of them has agreed to the
 * removal. When fewer answer, the group could not make progress either.
 *
 * @throws RpcError `NO_LEADER` when too few answer
 */
export function isFounderRemoved(views: GroupViews, member: number, founders: number): boolean {
  if (isRemoved(views, member)) return true;
  const needed = Math.floor(founders / 2);
  if (views.answers >= needed) return false;
  throw RpcError.of(
    'NO_LEADER',
    `${views.answers} of the other directors answer; it takes ${needed} to bootstrap the group`,
  );
}

/** The fields of `ClusterStatus` that are used here, from a director that belongs to the cluster. */
const statusSchema = v.object({
  clusterId: v.string(),
  groups: v.array(
    v.object({ id: v.number(), commitIndex: v.number(), members: v.array(v.object({ id: v.number() })) }),
  ),
});
type DirectorStatus = v.InferOutput<typeof statusSchema>;
const STATUS = methodRef(ClusterService, 'status');
const OPTIONS = { priority: 'control', timeoutMs: 2_000, waitForReady: true } as const;

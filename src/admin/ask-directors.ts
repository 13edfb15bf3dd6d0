import { RpcError } from '../base/index.js';
import { type ClusterStatus, clusterMismatch, type GroupStatus } from './cluster-service.js';
import type { DirectorAnswer, DirectorClient } from './director-client.js';
import { groupBy } from './group-by.js';
import { isSilence } from './reach.js';

export interface AnsweringDirector {
  /** The address that was queried; `status.address` is the one that the director advertises. */
  readonly address: string;
  readonly status: ClusterStatus;
}

/** The responses of all directors to one status request. */
export interface Survey {
  /** Directors that answered, sorted by id. The list is never empty. */
  readonly answering: readonly AnsweringDirector[];
  /** Addresses at which no director of the cluster answered, with the error of each. */
  readonly silent: readonly Extract<DirectorAnswer, { readonly ok: false }>[];
  /** Whether the given addresses lead to several clusters. The survey then describes one of them. */
  readonly isAmbiguous?: boolean;
}

/**
 * Asks all directors for their status.
 *
 * @param graceMs how long to wait for the other directors once the leader has answered
 * @param timeoutMs how long to wait for the first answer
 * @throws RpcError when no director answers: `CONNECT_FAILED`, or the first director's error, such as `UNAUTHENTICATED`
 */
export async function askDirectors(directors: DirectorClient, graceMs: number, timeoutMs: number): Promise<Survey> {
  const answers = await directors.statuses({ timeoutMs, graceMs, othersMs: OTHERS_MS });
  const all = answers.flatMap((answer) => (answer.ok ? [{ address: answer.address, status: answer.status }] : []));
  const clusterId = mainCluster(all);
  const foreign = all.flatMap(({ address, status }) => {
    const error = clusterMismatch(status, clusterId);
    return error === undefined ? [] : [{ address, ok: false as const, error }];
  });
  const answering = withoutFormerMembers(all.filter(({ status }) => clusterMismatch(status, clusterId) === undefined));
  const silent = [...foreign, ...answers.filter((answer) => !answer.ok)];
  const [first] = silent;
  if (answering.length > 0 || first === undefined) return { answering, silent, isAmbiguous: foreign.length > 0 };
  throw noDirectorAnswered(
    first.error,
    silent.map(({ address }) => address),
  );
}

/** The id of the cluster with the most answering directors; among equals, one with a leader, and then the larger one. */
function mainCluster(all: readonly AnsweringDirector[]): string | undefined {
  const clusters = [...groupBy(all, ({ status }) => status.clusterId)].map(([id, directors]) => {
    const group = reportsByGroup(directors)[0]?.[0].group;
    return {
      id,
      answers: directors.length,
      leaders: Number(group?.role === 'leader'),
      size: group?.members.length ?? 0,
    };
  });
  return clusters.sort((a, b) => b.answers - a.answers || b.leaders - a.leaders || b.size - a.size)[0]?.id;
}

/** Whether a director of another cluster answers at `address`. */
export function isForeign({ silent }: Survey, address: string | undefined): boolean {
  return silent.some((each) => each.address === address && each.error.reason === 'CLUSTER_MISMATCH');
}

/** A revoked director does not learn of its removal, and keeps reporting the cluster as it last saw it. */
function withoutFormerMembers(answering: readonly AnsweringDirector[]): readonly AnsweringDirector[] {
  const [{ answer: leader, group } = {}] = reportsByGroup(answering)[0] ?? [];
  if (group?.id !== 0 || group.role !== 'leader') return answering;
  const isFormer = ({ id, groups }: ClusterStatus): boolean =>
    groups.length > 0 && !group.members.some(({ node }) => node === id);
  return answering.filter((each) => each === leader || !isFormer(each.status));
}

/**
 * The error to report when a request to the directors failed. The reasons that mean "unreachable" become one
 * `CONNECT_FAILED` that names the addresses tried; every other error is returned unchanged.
 */
export function noDirectorAnswered(thrown: unknown, tried: readonly string[]): RpcError {
  const error = RpcError.from(thrown);
  if (!isSilence(error)) return error;
  const message = `no director answered (tried ${tried.join(', ')}): ${error.message}`;
  return RpcError.of('CONNECT_FAILED', message, { cause: error });
}

/**
 * The status of one group as its leader reports it, or the director with the highest commit index when no leader
 * answered.
 */
export interface GroupView {
  readonly group: GroupStatus;
  /** `undefined` when the group has no leader or its leader did not answer. */
  readonly leader: AnsweringDirector | undefined;
}

/** All groups that the directors know, sorted by id. */
export function groupViews({ answering }: Survey): GroupView[] {
  return reportsByGroup(answering).map(([{ answer, group }]) => {
    return { group, leader: group.role === 'leader' ? answer : undefined };
  });
}

/** One director's view of a group. */
export interface GroupReport<Answer> {
  readonly answer: Answer;
  readonly group: GroupStatus;
}

/**
 * The reports about each group, ordered by group id. The leader's report comes first, or else the one with the highest
 * commit index. A partitioned leader learns late that it was replaced, so the higher term wins.
 */
export function reportsByGroup<Answer extends { readonly status: Pick<ClusterStatus, 'groups'> | undefined }>(
  answers: readonly Answer[],
): [GroupReport<Answer>, ...GroupReport<Answer>[]][] {
  const all = answers.flatMap((answer) => (answer.status?.groups ?? []).map((group) => ({ answer, group })));
  return [...groupBy(all, ({ group }) => group.id)]
    .sort(([a], [b]) => a - b)
    .map(([, reports]) => reports.sort((a, b) => rank(b.group) - rank(a.group)));
}

/**
 * The director to send an administrative request to: the leader of the metadata group if it answered, otherwise a
 * director that belongs to a group. The director `avoided` is chosen only when nothing else is left.
 */
export function directorFor({ answering, isAmbiguous }: Survey, avoided: string | undefined): AnsweringDirector {
  if (isAmbiguous) throw RpcError.of('CLUSTER_MISMATCH', '--connect leads to several clusters: see `flotilla status`');
  const usable = answering.filter(({ status }) => status.id !== avoided);
  const isLeader = ({ status }: AnsweringDirector): boolean =>
    status.groups.some(({ id, role }) => id === 0 && role === 'leader');
  const chosen = usable.find(isLeader) ?? usable.find(({ status }) => status.groups.length > 0) ?? answering[0];
  if (chosen === undefined) throw RpcError.of('CONNECT_FAILED', 'no director answered');
  return chosen;
}

function rank({ role, commitIndex, term }: GroupStatus): number {
  return role === 'leader' ? LEADER_RANK + term : commitIndex;
}

/** How long to wait after the leader's answer: `all` to report on every director, `any` to find one to talk to. */
export const GRACE_MS = { all: 1_500, any: 200 } as const;
/** Ranks every leader above every commit index. */
const LEADER_RANK = 2 ** 52;
/** How long to wait for the other directors if no leader answers. */
const OTHERS_MS = 3_000;

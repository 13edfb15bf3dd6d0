import { formatDuration } from '../../base/index.js';
import type { NodeActivity } from '../../node/index.js';
import type { NodeReport } from '../director-client.js';
import type { Problem } from './problem.js';

/** The pairs of nodes that cannot exchange datagrams, although other nodes reach both and neither is starved of CPU. */
export function partitionedPairs(reports: readonly NodeReport[]): (readonly [string, string])[] {
  const missedBy = new Map(
    reports.map(({ member, activity }) => {
      const missed = activity.paths.filter((path) => path.missed >= MISSED_MIN);
      return [member.id, new Set<string>(missed.map(({ to }) => to))];
    }),
  );
  /** Whether direct probes between the two nodes have failed repeatedly in both directions. */
  const isLost = (from: string, to: string): boolean =>
    missedBy.get(from)?.has(to) === true && missedBy.get(to)?.has(from) === true;
  const starved = starvedNodes(reports);
  const isReached = (node: string): boolean =>
    !starved.has(node) &&
    reports.some(({ activity }) => activity.paths.some(({ to, missed }) => to === node && missed === 0));
  const candidates = [...missedBy]
    .filter(([id, missed]) => [...missed].some((to) => isLost(id, to)) && isReached(id))
    .map(([id]) => id);
  return candidates.flatMap((id, at) =>
    candidates
      .slice(at + 1)
      .filter((other) => isLost(id, other))
      .map((other) => [id, other] as const),
  );
}

/** Whether a node's event-loop delay is high enough to affect all its clients. */
export function isStarved({ loopDelayMs }: Pick<NodeActivity['stats'], 'loopDelayMs'>): boolean {
  return loopDelayMs !== undefined && (loopDelayMs.p99Ms >= STARVED_MS || loopDelayMs.maxMs >= STOPPED_MS);
}

export function starvedNodes(reports: readonly NodeReport[]): Set<string> {
  return new Set(reports.filter(({ activity }) => isStarved(activity.stats)).map(({ member }) => member.id));
}

export function starvationProblems({ member: { id, role }, activity: { stats } }: NodeReport): Problem[] {
  if (!isStarved(stats)) return [];
  const late = formatDuration(stats.loopDelayMs?.maxMs ?? 0);
  return [
    {
      state: 'degraded',
      what: `${role} ${id} is starved of CPU: its event loop runs up to ${late} late`,
      todo: 'give its machine or container more CPU, or move long computations out of its handlers',
    },
  ];
}

export function partitionedPaths(reports: readonly NodeReport[]): Problem[] {
  const pairs = partitionedPairs(reports).map(([from, to]) => `${from} and ${to}`);
  if (pairs.length === 0) return [];
  const more = pairs.length > NAMED_MAX ? `, and ${pairs.length - NAMED_MAX} more pairs` : '';
  const what = `no datagrams pass between ${pairs.slice(0, NAMED_MAX).join(', ')}${more}, though other nodes reach them`;
  return [{ state: 'degraded', what, todo: 'allow UDP between their addresses in both directions' }];
}

const NAMED_MAX = 3;
/** Consecutive missed probes. A single one may be random packet loss. */
const MISSED_MIN = 2;
/** Calls wait for the event loop, so such delays affect every client. */
const STARVED_MS = 200;
const STOPPED_MS = 1_000;

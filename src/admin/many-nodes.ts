/** Keeps queries of individual nodes affordable in a large cluster, where each of them costs a handshake. */
import { type Clock, hashId } from '../base/index.js';
import type { ClusterMember } from './cluster-service.js';

/**
 * Chooses at most `SAMPLE_NODES_MAX` members, in their order: all directors, the workers with a known problem, and others.
 * The choice depends on a hash of the ids, so it covers all pools and changes little when workers join or leave.
 */
export function sampleOfNodes(members: readonly ClusterMember[]): readonly ClusterMember[] {
  if (members.length <= SAMPLE_NODES_MAX) return members;
  const shuffled = members
    .map((member) => ({ member, rank: hashId(member.id) }))
    .sort((a, b) => a.rank - b.rank)
    .map(({ member }) => member);
  const chosen = new Set([
    ...members.filter(({ role }) => role === 'director'),
    ...shuffled.filter(hasProblem).slice(0, SAMPLE_NODES_MAX / 2),
  ]);
  for (const member of shuffled) {
    if (chosen.size >= SAMPLE_NODES_MAX) break;
    chosen.add(member);
  }
  return members.filter((member) => chosen.has(member));
}

function hasProblem({ liveness = 'alive', unready }: ClusterMember): boolean {
  return liveness !== 'alive' || unready !== undefined;
}

/**
 * Calls `ask` for each member, and returns the results in their order. Beyond the first few, it starts them
 * `intervalMs` apart. Concurrent handshakes would otherwise time out together and exceed `transport.connectionsMax`.
 *
 * @param ask must not reject
 */
export async function askPaced<Member, Result>(
  clock: Clock,
  members: readonly Member[],
  { intervalMs, signal }: { readonly intervalMs: number; readonly signal?: AbortSignal | undefined },
  ask: (member: Member) => Promise<Result>,
): Promise<Result[]> {
  const asked: Promise<Result>[] = [];
  for (const member of members) {
    if (asked.length >= UNPACED_MAX && signal?.aborted !== true) {
      // Unlike `pause`, this timer keeps the process alive.
      await new Promise<void>((resolve) => clock.setTimer(intervalMs, resolve));
    }
    asked.push(ask(member));
  }
  return await Promise.all(asked);
}

const SAMPLE_NODES_MAX = 200;
const UNPACED_MAX = 64;

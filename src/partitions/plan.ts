/**
 * Where partitions belong. Every worker computes the same plan from the same keys, and carries out its own part, so there is no
 * coordinator.
 */
import { type Owners, type Plan, planFor, shareOf } from '../shards/index.js';
import { isOpen, type PartitionFields, type PartitionState, statesOf } from './states.js';

export interface PartitionPlan extends Plan {
  /** The partitions that their owners should give up now. */
  readonly moves: readonly number[];
}

/** @param self the lease of the worker whose claims are planned */
export function planPartitions(self: number, owners: Owners<PartitionFields>): PartitionPlan {
  const states = statesOf(owners);
  const byOwner = Map.groupBy(states, ({ claim }) => claim?.lease);
  const members = owners
    .membersByAge()
    .map(({ lease }) => lease)
    .reverse();
  const takers = takersAmong(members, states);
  const bystanders = new Set(members.filter((member) => !takers.includes(member)));
  // A partition that fails to open is left out of the shares, so that it neither displaces nor delays the others.
  const divided = states.filter((state) => !isFailing(state) && !bystanders.has(state.claim?.lease ?? 0));
  const owned = Map.groupBy(divided, ({ claim }) => claim?.lease);
  const ranked = rank(takers, owned, divided.length);
  const plan = planFor(
    self,
    ranked,
    divided.map(({ claim }) => claim?.lease),
  );

  const load = (member: number): number => byOwner.get(member)?.length ?? 0;
  const candidates = [...takers.toSorted((a, b) => load(a) - load(b)), ...bystanders];
  const retried = states.filter((state) => isFailing(state) && nextTaker(state, candidates) === self);
  return {
    claims: [...plan.claims.map((index) => divided[index] as PartitionState), ...retried].map(({ number }) => number),
    moves: nextMoves(ranked, owned, divided),
    isSettled: plan.isSettled && divided.every(isOpen),
  };
}

/** Partitions by the lease of their owner. */
type Owned = ReadonlyMap<number | undefined, readonly PartitionState[]>;

function isFailing(state: PartitionState): boolean {
  return state.failures.length > 0 && !isOpen(state);
}

/**
 * Leaves out the members that are probably at fault themselves, as with a full disk, and would fail with healthy partitions too.
 * A partition that fails at several members and is open at none says nothing about them.
 */
function takersAmong(members: readonly number[], states: readonly PartitionState[]): readonly number[] {
  const blaming = states.filter((state) => state.failures.length === 1 || isOpen(state));
  const suspects = new Set(blaming.flatMap(({ failures }) => failures.map(({ lease }) => lease)));
  const others = members.filter((member) => !suspects.has(member));
  return others.length > 0 ? others : members;
}

/**
 * Orders members for the remainder of the division. It stays with those that have it, so that nothing moves needlessly. Otherwise
 * it goes to the youngest, which a rolling deploy will not stop again.
 *
 * @param members the youngest first
 */
function rank(members: readonly number[], owned: Owned, partitionCount: number): number[] {
  const least = Math.floor(partitionCount / members.length);
  const hasMore = (member: number): number => Number((owned.get(member)?.length ?? 0) > least);
  return members.toSorted((a, b) => hasMore(b) - hasMore(a));
}

/** The member that should try a failing partition now, if any. */
function nextTaker({ claim, failures }: PartitionState, candidates: readonly number[]): number | undefined {
  if (claim !== undefined) return undefined;
  return candidates.find((member) => failures.every(({ lease }) => lease !== member));
}

/**
 * An open partition moves only while few are unavailable, and those of a worker that is leaving come first. One that is not open
 * yet moves immediately, as when a cluster starts and its first worker has claimed everything.
 */
function nextMoves(ranked: readonly number[], owned: Owned, divided: readonly PartitionState[]): number[] {
  if (ranked.length === 0) return [];
  const shares = new Map(ranked.map((member, index) => [member, shareOf(index, ranked.length, divided.length)]));
  const givers = [...owned.keys()].filter((lease) => lease !== undefined);
  givers.sort((a, b) => Number(shares.has(a)) - Number(shares.has(b)) || a - b);
  const surplus = givers.flatMap((giver) => surplusOf(owned.get(giver) ?? [], shares.get(giver) ?? 0));
  const unavailableCount = divided.filter((state) => !isOpen(state)).length;
  // A worker that has opened nothing yet may be unable to, so it gets only one partition to begin with.
  const isUnproven = (member: number): boolean => shares.get(member) !== 0 && !owned.get(member)?.some(isOpen);
  const unavailableMax = ranked.some(isUnproven) ? 1 : UNAVAILABLE_MAX;
  const open = surplus.filter(isOpen).slice(0, Math.max(0, unavailableMax - unavailableCount));
  return [...surplus.filter((state) => !isOpen(state)), ...open].map(({ number }) => number);
}

/** The latest claims go first, because their caches are the coldest. */
function surplusOf(partitions: readonly PartitionState[], share: number): PartitionState[] {
  if (partitions.length <= share) return [];
  const claimedAt = ({ claim }: PartitionState): number => claim?.createRevision ?? 0;
  const movable = partitions.filter(({ phase }) => phase !== 'busy');
  movable.sort((a, b) => Number(isOpen(a)) - Number(isOpen(b)) || claimedAt(b) - claimedAt(a));
  return movable.slice(0, partitions.length - share);
}

/** How many partitions of a service may be moving concurrently. */
const UNAVAILABLE_MAX = 4;

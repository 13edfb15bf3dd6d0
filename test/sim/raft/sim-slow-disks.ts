import type { Prng } from '../../../src/base/index.js';
import type { SimMember } from './sim-member.js';
import { demandEvenness } from './sim-progress.js';
import type { SimWorld } from './sim-world.js';

/** Pending snapshots, compactions and repairs end within this time. */
const SETTLE_MS = 2_000;
/** An election may take this many times `diskStallMs`: a few attempts, with up to four flushes each. */
const STALLS_MAX = 15;
/** The new leader must keep its role for this many times `diskStallMs`. */
const STALLS_LED = 4;

/**
 * Makes flushes outlast an election timeout, but not `diskStallMs`: on all disks alike, on one, or at random.
 *
 * @returns a function that makes the disks healthy again
 */
export function slowDisks(world: SimWorld, random: Prng): () => void {
  const { electionTimeoutMs, diskStallMs, clockDriftMax } = world.options;
  const flushMsMax = (0.99 * diskStallMs) / clockDriftMax;
  const flushMs = electionTimeoutMs + random.float() * (flushMsMax - electionTimeoutMs);
  const live = world.live();
  const kind = random.int(3);
  const members = kind === 0 ? live.splice(random.int(live.length || 1), 1) : live;
  for (const { storage } of members) storage.slowFlushMs = () => (kind === 1 ? random.float() * flushMsMax : flushMs);
  world.counts.slowDisks += 1;
  return () => {
    for (const { storage } of members) storage.slowFlushMs = undefined;
  };
}

/**
 * After the faults, the disks become slow and the leader crashes. The others must elect a leader that commits, and it
 * must keep its role.
 *
 * @throws Error that reports which step did not happen
 */
export async function demandSlowElection(world: SimWorld): Promise<void> {
  const { events, options } = world;
  await events.run(world.nowMs + SETTLE_MS);
  const old = world.leader();
  const { voters = [] } = old?.core?.status().config ?? {};
  const left = world.currentMembers().filter((member) => member !== old && voters.includes(member.id));
  if (old === undefined || left.length <= voters.length / 2) return; // the others have no majority
  old.crash();
  const heal = slowDisks(world, world.random.fork('slow election'));
  await events.run(world.nowMs + STALLS_MAX * options.diskStallMs, () => left.some(hasCommittedAll));
  const leader = left.find(hasCommittedAll);
  if (leader === undefined) throw new Error(`a group with slow disks has no leader after ${old.id} crashed`);
  await events.run(world.nowMs + STALLS_LED * options.diskStallMs, () => !leader.isLeading);
  if (!leader.isLeading) throw new Error(`a group with slow disks has lost its new leader, ${leader.id}`);
  heal();
  old.start();
  await demandEvenness(world);
}

function hasCommittedAll({ core }: SimMember): boolean {
  const status = core?.status();
  return status?.role === 'leader' && status.commit === status.lastIndex;
}

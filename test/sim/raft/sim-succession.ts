import type { SimMember } from './sim-member.js';
import { demandEvenness } from './sim-progress.js';
import type { SimWorld } from './sim-world.js';

/** The last partitions heal, and the last crashed members restart, within this time. */
const REPAIRS_MS = 2_000;
/** Virtual time in which an idle group must quiesce. */
const QUIET_MS = 5_000;
/** Election timeouts within which a quiesced group must elect a new leader. Votes may be split, and clocks drift. */
const TIMEOUTS_MAX = 12;

/**
 * After the faults, the group quiesces and then its leader crashes silently. The others must detect that and elect a
 * new leader, although no client sends a request. The old leader returns afterwards.
 *
 * @throws Error that reports which step did not happen
 */
export async function demandSuccession(world: SimWorld): Promise<void> {
  const { events, options, network } = world;
  if (options.quietAfterMs === Number.POSITIVE_INFINITY) return;
  const before = world.currentMembers();
  await events.run(world.nowMs + REPAIRS_MS);
  // One of the last crashes may have damaged a disk, so that its member has ended for good.
  const members = before.filter((member) => !member.isLost);
  shutDownLostMachines(world);
  // A late message may wake a learner, which then waits without a timer, too.
  const isQuiesced = () => members.every((member) => member.core?.nextDeadlineMs() === Number.POSITIVE_INFINITY);
  await events.run(world.nowMs + QUIET_MS, isQuiesced);
  if (!isQuiesced()) throw new Error(`an idle group is not quiet after ${QUIET_MS} ms`);
  const old = world.leader();
  if (old === undefined) throw new Error('a quiet group has no leader');
  const { voters = [] } = old.core?.status().config ?? {};
  const left = members.filter((member) => member !== old && voters.includes(member.id));
  if (left.length <= voters.length / 2) return; // the others have no majority
  const end = takeAway(world, old);
  const hasNext = () => world.live().some((member) => member !== old && member.isLeading && !member.process.isStopped);
  await events.run(world.nowMs + TIMEOUTS_MAX * options.electionTimeoutMs, hasNext);
  if (!hasNext()) throw new Error(`a quiet group has no other leader after its leader, ${old.id}, was gone`);
  network.cuts.clear();
  end();
  await demandEvenness(world);
}

/**
 * The machine of a lost member may still run a member that was removed earlier. Its node heartbeats would count for the
 * lost one, and a group has to stay awake for a member on a live node, because nothing would wake it for that member.
 */
function shutDownLostMachines(world: SimWorld): void {
  const lost = world.config.members.filter(({ id }) => world.members.get(id)?.isLost === true);
  for (const member of world.live()) if (lost.some(({ node }) => node === member.node)) member.crash();
}

/** Returns a function that brings the member back. */
function takeAway(world: SimWorld, leader: SimMember): () => void {
  const { network, members, events } = world;
  const kind = world.random.fork('succession').int(4);
  if (kind === 0) {
    leader.crash();
    return () => leader.start();
  }
  if (kind === 1) {
    leader.process.stop();
    return () => {
      events.stir();
      leader.process.resume();
    };
  }
  for (const id of members.keys()) {
    if (id === leader.id) continue;
    network.cuts.add(`${leader.id}>${id}`);
    if (kind === 2) network.cuts.add(`${id}>${leader.id}`);
  }
  return () => undefined;
}

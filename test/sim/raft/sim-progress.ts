import { SafetyViolation } from './sim-checks.js';
import type { SimMember } from './sim-member.js';
import type { SimWorld } from './sim-world.js';

/** Virtual time to recover. */
const CALM_MS = 20_000;
/** The operations that every client must complete after the faults. */
const ANSWERS_MIN = 4;

/**
 * After the faults, every client gets replies again, and every available member converges on the same entry and state.
 *
 * @throws Error that lists each member's position, or SafetyViolation when states differ
 */
export async function demandProgress(world: SimWorld): Promise<void> {
  const deadlineMs = world.nowMs + CALM_MS;
  const before = world.clients.map((client) => client.answered);
  const areServed = () => world.clients.every((client, at) => client.answered >= (before[at] ?? 0) + ANSWERS_MIN);
  await world.events.run(deadlineMs, areServed);
  if (!areServed()) throw new Error(`clients get no answers after healing: ${describe(world)}`);
  for (const client of world.clients) client.stop();
  await demandEvenness(world);
}

/**
 * All members must converge on the same entry and state.
 *
 * @throws Error that lists each member's position, or SafetyViolation when states differ
 */
export async function demandEvenness(world: SimWorld): Promise<void> {
  await world.events.run(world.nowMs + CALM_MS, () => isEven(world));
  if (!isEven(world)) throw new Error(`members do not come to the same entry: ${describe(world)}`);
  const states = world.currentMembers().map((member) => [member.id, member.stateHash()] as const);
  const [first] = states;
  const other = states.find(([, hash]) => hash !== first?.[1]);
  if (other !== undefined) throw new SafetyViolation(`states differ in the end: members ${first?.[0]} and ${other[0]}`);
}

/** One leader, no pending membership change, and all members have applied everything. */
function isEven(world: SimWorld): boolean {
  const status = world.leader()?.core?.status();
  if (status === undefined || status.config.outgoing.length > 0 || status.commit < status.lastIndex) return false;
  const members = world.currentMembers();
  return members.length > 0 && members.every((member) => member.isLive && member.appliedIndex === status.lastIndex);
}

function describe(world: SimWorld): string {
  return [...world.members.values()].map(describeMember).join('');
}

function describeMember(member: SimMember): string {
  const { core, appliedIndex, isLost, isLive, id } = member;
  if (core === undefined) return `\n  ${id} never started`;
  const { role, term, commit, lastIndex, config, peers } = core.status();
  const progress = peers.map((peer) => `${peer.id}:${peer.state}@${peer.match}`).join(' ');
  const where = `${isLost ? '(lost)' : ''}${isLive ? '' : '(down)'}`;
  return `\n  ${id}${where} ${role} t${term} commit ${commit} last ${lastIndex} applied ${appliedIndex} voters ${config.voters}/${config.outgoing} learners ${config.learners} ${progress}`;
}

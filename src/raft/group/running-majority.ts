import { type Clock, type NodeId, pause, RpcError } from '../../base/index.js';
import { EXTRA_ELECTIONS_MAX } from '../core/leadership/starvation.js';
import type { MemberChange } from '../core/membership/conf-change.js';
import { failuresSurvived } from '../core/membership/quorum.js';
import type { MemberId } from '../log-entry.js';
import { SPACE_LEVEL } from '../log-store.js';
import type { GroupEngine } from './engine.js';
import { configError } from './membership-requests.js';

/** A membership change, or the loss of a director that stays a voter. Voters that are not `staying` are about to stop too. */
export type VoterRisk =
  | { readonly changes: readonly MemberChange[] }
  | { readonly disconnected: NodeId; readonly staying: readonly NodeId[] };

/**
 * Resolves when a majority of the voters would still be running after `risk`. If d3 of three voters is down, removing d2
 * leaves d1 and d3, and the group could not even commit the change that undoes it.
 *
 * A voter counts as running once it has answered a heartbeat that was sent after this call, unless its disk is full.
 *
 * @throws RpcError `MEMBERSHIP_INVALID` without such a majority; the error with which the leader would reject the changes
 */
export async function requireRunningMajority(
  engine: GroupEngine,
  clock: Clock,
  risk: VoterRisk,
  timeoutMs: number,
): Promise<void> {
  const { core } = engine;
  const disconnected = 'disconnected' in risk ? risk.disconnected : undefined;
  const isStopping = (node: NodeId): boolean =>
    'staying' in risk && node !== disconnected && !risk.staying.includes(node);
  await awaitAnswers(engine, clock, timeoutMs, (hasAnswered) => {
    const { peers } = core.status();
    const config = 'changes' in risk ? core.planConfig(risk.changes) : engine.members.config;
    if (typeof config === 'string') throw configError(config);
    const voters = config.members.filter(({ id }) => config.voters.includes(id));
    const silent = voters.filter(({ id, node }) => !hasAnswered(id) || isStopping(node)).map(({ node }) => node);
    const isFull = (id: MemberId): boolean => peers.find((peer) => peer.id === id)?.spaceLevel === SPACE_LEVEL.NONE;
    const full = voters.filter(({ id }) => isFull(id)).map(({ node }) => node);
    const isEnough = failuresSurvived(voters, ({ node }) => ![...silent, ...full, disconnected].includes(node)) >= 0;
    if (isEnough) return undefined;
    return `this would leave no majority of running voters; ${remedyFor(silent, full, disconnected)}`;
  });
}

/**
 * Sends the members a heartbeat, and waits until `obstacle` finds none. The leader waits for slow and starting members as long
 * as it ever waits for a quorum.
 *
 * @throws RpcError `MEMBERSHIP_INVALID` with the last obstacle as its message; `NOT_LEADER`
 */
export async function awaitAnswers(
  engine: GroupEngine,
  clock: Clock,
  timeoutMs: number,
  obstacle: (hasAnswered: (member: MemberId) => boolean) => string | undefined,
): Promise<void> {
  const { core, options } = engine;
  const waitMsMax = (1 + EXTRA_ELECTIONS_MAX) * options.raft.electionTimeoutMs;
  const untilMs = clock.nowMs() + Math.min(waitMsMax, WAIT_SHARE * timeoutMs);
  const hasAnswered = core.probe(clock.nowMs());
  engine.wake();
  while (engine.ended === undefined) {
    if (core.status().role !== 'leader') throw configError('PROPOSAL_NOT_LEADER');
    const message = obstacle(hasAnswered);
    if (message === undefined) return;
    if (clock.nowMs() >= untilMs) throw RpcError.of('MEMBERSHIP_INVALID', message);
    await pause(clock, POLL_MS);
  }
  throw engine.ended;
}

function remedyFor(silent: readonly NodeId[], full: readonly NodeId[], disconnected: NodeId | undefined): string {
  const removals = silent.map((node) => `\`flotilla member remove ${node}\``).join(' and ');
  if (silent.length > 0)
    return `no answer from ${silent.join(' and ')}: start what is down, or if it is lost, first run ${removals}`;
  if (full.length > 0) return `no space on the disk of ${full.join(' and ')}: first free some there`;
  return `${disconnected} is needed: first add voters, or run \`flotilla member remove ${disconnected}\``;
}

/** The share of a caller's timeout that the leader waits at most, so that the rejection arrives before the timeout. */
const WAIT_SHARE = 0.8;
/** Short, because a cluster's groups are changed a few at a time. */
const POLL_MS = 1;

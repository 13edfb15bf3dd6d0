import { formatDuration, showsSlowPeer } from '../../base/index.js';
import type { GroupView, Survey } from '../ask-directors.js';
import type { ClusterMember, GroupMember } from '../cluster-service.js';
import type { NodeReport } from '../director-client.js';
import { certificateAdvice } from './certificates.js';
import { partitionedPairs, starvedNodes } from './nodes.js';
import { ABSENCE_TYPES, onsetMs } from './onset.js';
import type { Problem } from './problem.js';

/** Addresses at which a director of another cluster answers. */
export function foreignDirectors({ answering, silent }: Survey, [view]: readonly GroupView[]): Problem[] {
  const own = answering.map(({ address }) => address).join(',');
  return silent.flatMap(({ address, error }): Problem[] => {
    if (error.reason !== 'CLUSTER_MISMATCH') return [];
    const node = view?.group.members.find((member) => member.address === address)?.node;
    const todo =
      node === undefined
        ? `stop it if it is left over from before a \`recover\` or \`restore\`; otherwise use --connect ${own}`
        : `stop or move that director, and start this cluster's ${node}; if ${node} has lost its data, see "Replacing a director that lost its disk" in the book; only if that cluster was recovered or restored from this one, keep it, and stop the directors at ${own} for good`;
    const state = view?.group.leader === undefined ? 'down' : 'degraded';
    return [{ state, what: `another cluster answers at ${address} (${error.message})`, todo }];
  });
}

export function leaderless(survey: Survey, { group }: GroupView): Problem[] {
  if (group.leader !== undefined) return [];
  const voters = group.members.filter(({ role }) => role === 'voter').length;
  const needed = Math.floor(voters / 2) + 1;
  return [
    {
      state: 'down',
      what: `no leader of group ${group.name}, so it accepts no writes`,
      todo: `${needed} of its ${voters} voters must be running and reach one another; start the missing ones; only if most have lost their data, see "Recovering from quorum loss" in the book`,
      sinceMs: onsetMs(survey, `group ${group.name}`, ['leaderless']),
    },
  ];
}

export function silentDirectors(
  survey: Survey,
  views: readonly GroupView[],
  members: readonly ClusterMember[],
): Problem[] {
  const { answering, silent } = survey;
  const directors = views[0]?.group.members ?? [];
  const hasQuorum = views.every(({ leader }) => leader !== undefined);
  return directors
    .filter(({ node }) => !answering.some(({ status }) => status.id === node))
    .flatMap(({ node, address = 'an unknown address', match = 0, silentMs = 0 }): Problem | [] => {
      // A leader that has never received anything from a member counts its silence from the election.
      const leader = match > 0 && silentMs > PARTITIONED_MS ? views[0]?.leader : undefined;
      const sinceMs = leader ? leader.status.wallMs - silentMs : onsetMs(survey, `director ${node}`, ABSENCE_TYPES);
      const error = silent.find((each) => each.address === address)?.error;
      if (error?.reason === 'CLUSTER_MISMATCH') return [];
      if (error?.reason === 'UNAUTHENTICATED') {
        const what = `director ${node} cannot be queried: ${error.message}`;
        return { state: 'degraded', what, todo: certificateAdvice(error.message), sinceMs };
      }
      if (error !== undefined && showsSlowPeer(error.message)) {
        const what = `director ${node} at ${address} does not answer in time, but its process exists`;
        return { state: 'degraded', what, todo: CHECK_LOAD, sinceMs };
      }
      if (members.some(({ id, role, liveness }) => id === node && role === 'director' && liveness === 'alive')) {
        const what = `director ${node} at ${address} is alive, but does not answer here`;
        const todo = `${CHECK_LOAD}, or allow UDP or TCP between that address and this machine; a tunnel reaches only one director`;
        return { state: 'degraded', what, todo };
      }
      // A starved director misses this command's deadline, but still answers the leader now and then.
      const isGone = hasQuorum && silentMs > GONE_MS;
      const removal = isGone ? `; only if its data is lost, \`flotilla member remove ${node}\`` : '';
      const todo = `start it, or, if it runs, ${CHECK_LOAD}${removal}`;
      return { state: 'degraded', what: `director ${node} at ${address} does not answer`, todo, sinceMs };
    });
}

/** Directors that respond to this command but have no contact with the leader, unless a broken link or starvation explains that. */
export function partitionedDirectors(
  { answering }: Survey,
  views: readonly GroupView[],
  reports: readonly NodeReport[],
): Problem[] {
  if (partitionedPairs(reports).length > 0) return [];
  const starved = starvedNodes(reports);
  const [view] = views;
  const leader = view?.group.leader;
  if (view?.leader === undefined || leader === undefined || starved.has(leader)) return [];
  const isPartitioned = ({ node, silentMs = 0 }: GroupMember): boolean =>
    node !== leader &&
    !starved.has(node) &&
    silentMs > PARTITIONED_MS &&
    answering.some(({ status }) => status.id === node);
  return view.group.members.filter(isPartitioned).map(({ node, silentMs = 0 }) => ({
    state: 'degraded',
    what: `directors ${leader} and ${node} have had no contact for ${formatDuration(silentMs)}, though both answer here`,
    todo: 'allow UDP and TCP between their addresses in both directions, and check their logs for a rejected certificate',
  }));
}

const CHECK_LOAD = 'check whether it is paused or short of CPU';
/** Members exchange heartbeats several times a second. */
const PARTITIONED_MS = 5_000;
const GONE_MS = 60_000;

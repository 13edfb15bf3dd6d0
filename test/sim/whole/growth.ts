import type { RaftGroup } from '../../../src/raft/index.js';
import type { ClientMachine } from './client-machine.js';
import type { Machine } from './machine.js';
import type { World } from './world.js';

/**
 * Reports a resource leak, if there is one. Call this when the cluster has recovered and is idle. Regardless of earlier
 * faults, each node then has only the timers and connections that its peers account for, and nothing is pending.
 */
export function growthOf(world: World): string | undefined {
  for (const machine of world.machines) {
    const peers = world.machines.length - 1;
    const wrong =
      tooMany(machine, 'timers', machine.process.timersPending, TIMERS + peers * TIMERS_PER_PEER) ??
      tooMany(machine, 'connections', machine.connections, peers * CONNECTIONS_PER_PEER);
    if (wrong !== undefined) return wrong;
  }
  return waitingCalls(world.clients) ?? queuesAndLogs(world);
}

/** Calls that have ended for their callers have ended everywhere. */
function waitingCalls(clients: readonly ClientMachine[]): string | undefined {
  for (const machine of clients) {
    const { waiting = 0, workers = [] } = machine.client?.stats() ?? {};
    const calls = workers.reduce((sum, { outstanding }) => sum + outstanding, waiting);
    const wrong = tooMany(machine, 'calls in progress', calls, 0);
    if (wrong !== undefined) return wrong;
  }
  return undefined;
}

/** Directors answer everything, and snapshots replace most of the log. */
function queuesAndLogs({ directors, options }: World): string | undefined {
  const snapshotBytes = Number(options.settings.raft?.snapshot?.logBytes ?? Number.POSITIVE_INFINITY);
  for (const machine of directors) {
    const status = (machine.metadata?.group as RaftGroup | undefined)?.status();
    if (status === undefined) continue;
    const { queuedProposals, pendingProposals, pendingReads, logBytes } = status;
    const wrong =
      tooMany(machine, 'proposals and reads in progress', queuedProposals + pendingProposals + pendingReads, QUEUED) ??
      tooMany(machine, 'bytes in its log', logBytes, LOGS * snapshotBytes);
    if (wrong !== undefined) return wrong;
  }
  return undefined;
}

function tooMany({ id }: Machine, what: string, count: number, max: number): string | undefined {
  return count > max
    ? `${id} has ${count} ${what} when nobody uses the cluster, at most ${max} are expected`
    : undefined;
}

const TIMERS = 20;
const TIMERS_PER_PEER = 10;
/** One in each direction for each of the two sockets, plus a replacement alongside a suspect one. */
const CONNECTIONS_PER_PEER = 6;
/** Lease renewals continue. */
const QUEUED = 10;
/**
 * A log may exceed its configured size by this factor, since it also grows to twice the size of the state and retains
 * some entries.
 */
const LOGS = 8;

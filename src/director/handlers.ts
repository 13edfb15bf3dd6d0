import {
  type ClusterMember,
  DirectorService,
  type IntroductionReply,
  type MembershipReply,
  type MembershipRequest,
  reachAll,
  sampleOfNodes,
} from '../admin/index.js';
import { type Clock, type Logger, parseAddress, RpcError, retryTransient } from '../base/index.js';
import { type CallContext, type Implementation, implement } from '../rpc/index.js';
import type { ClusterRuntime } from './cluster-runtime.js';
import { METADATA_GROUP } from './groups/director-groups.js';

export interface DirectorHandlersDependencies {
  /** Returns the answer to an introduction, or `undefined` when the director has none yet. */
  readonly introduction: () => IntroductionReply | undefined;
  readonly cluster: () => ClusterRuntime | undefined;
  /** The other nodes of the cluster. */
  readonly others: () => readonly ClusterMember[];
  readonly clock: Clock;
  readonly logger: Logger;
}

/** Serves `flotilla.director`. */
export function implementDirector(deps: DirectorHandlersDependencies): Implementation {
  const cluster = (): ClusterRuntime => {
    const parts = deps.cluster();
    if (parts === undefined) throw RpcError.of('NO_LEADER', 'the director is starting: it belongs to no cluster yet');
    return parts;
  };
  const authorizeAdministrator = ({ peer }: CallContext): void => cluster().access.demandAdministrator(peer);
  return implement(DirectorService, {
    introduce: (request, context) => {
      authorizeDirector(context, request.node);
      const reply = deps.introduction();
      if (reply === undefined) throw RpcError.of('NO_LEADER', 'the director is starting');
      return reply;
    },
    admit: async (request, context) => {
      authorizeDirector(context, request.node);
      return await cluster().admission.admit(request);
    },
    changeMembers: async (request, context) => {
      authorizeAdministrator(context);
      const askedBy = context.peer.role === 'director' ? request.askedBy : context.peer.id;
      const timeoutMs = context.remainingMs() ?? CHANGE_TIMEOUT_MS;
      return await changeMembers(cluster(), { ...request, askedBy }, timeoutMs, deps, context.signal);
    },
    rotateGossipKeys: async (_request, context) => {
      authorizeAdministrator(context);
      return await cluster().gossipKeys.rotate();
    },
    reach: async (request, context) => {
      authorizeAdministrator(context);
      const members = request?.sample === true ? sampleOfNodes(deps.others()) : deps.others();
      return { reaches: await reachAll(cluster().channels, members, REACH_MS) };
    },
    rotateTicketKeys: async (_request, context) => {
      authorizeAdministrator(context);
      await cluster().ticketKeys.rotate();
      return {};
    },
    tuning: (_request, context) => {
      authorizeAdministrator(context);
      return { changes: cluster().tuning.changes };
    },
    tune: async ({ changes }, context) => {
      authorizeAdministrator(context);
      await cluster().tuning.change(changes);
      return {};
    },
    backup: (_request, context) => {
      authorizeAdministrator(context);
      return cluster().backup();
    },
  });
}

/** A director may act only as the id in its certificate. */
function authorizeDirector({ peer }: CallContext, node: string): void {
  if (peer.role === 'director' && peer.id === node) return;
  throw RpcError.of(
    'FORBIDDEN',
    `the certificate belongs to ${peer.role} ${peer.id}: it cannot act as director ${node}`,
  );
}

/**
 * Changes the directors of the cluster, including the related bookkeeping: it records the founders' claims before an
 * addition, and deletes the announcements and address of a removed director.
 *
 * @throws RpcError as `ClusterMembership.change`
 */
export async function changeMembers(
  { membership, admission, addresses, directory, groupRecords }: ClusterRuntime,
  request: MembershipRequest,
  timeoutMs: number,
  { clock, logger }: { readonly clock: Clock; readonly logger: Logger },
  signal?: AbortSignal,
): Promise<MembershipReply> {
  const deadlineMs = clock.nowMs() + timeoutMs;
  const address = request.address === undefined ? undefined : parseAddress(request.address);
  await membership.check(request, deadlineMs);
  // If this director was paused, the caller may have asked another one meanwhile, and received a rejection.
  signal?.throwIfAborted();
  // These preparatory steps are idempotent, so they can be retried.
  if (request.action === 'add') await retryTransient(clock, deadlineMs, () => admission.claimForFounders());
  // No group may be bootstrapped with a director that is about to leave, because it would be a voter that never
  // answers.
  if (isLeaving(request)) {
    await retryTransient(clock, deadlineMs, () => groupRecords.withdraw(request.node, () => true));
  }
  const reply = await membership.change(request, deadlineMs - clock.nowMs());
  if (address !== undefined) {
    // An existing member keeps the address at which it answers.
    if (reply.groups.some(({ unchanged }) => unchanged !== undefined)) addresses.suggest(request.node, address);
    else addresses.learn(request.node, address);
  }
  if (isLeaving(request)) {
    await directory.remove(request.node).catch((error: unknown) => {
      logger.warn({ error, director: request.node }, 'a removed director is still advertised to clients');
    });
  }
  return reply;
}

/**
 * Whether the request removes a director from the whole cluster, not only from a user's group. Only the director that
 * received the request from the client cleans up afterwards.
 */
function isLeaving({ action, group = METADATA_GROUP, isForwarded }: MembershipRequest): boolean {
  return action === 'remove' && group === METADATA_GROUP && isForwarded !== true;
}

const CHANGE_TIMEOUT_MS = 60_000;
const REACH_MS = 3_000;

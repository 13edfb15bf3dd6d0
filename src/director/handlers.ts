import { type ClusterMember, DirectorService, type IntroductionReply, reachAll } from '../admin/index.js';
import { type Clock, type Logger, RpcError } from '../base/index.js';
import type { DirectorDirectory } from '../registry/index.js';
import { type CallContext, type ChannelPool, type Implementation, implement } from '../rpc/index.js';
import type { AccessRecords } from './access/records.js';
import type { Backup } from './backup/backup.js';
import type { GroupRecords } from './groups/records.js';
import type { GroupTuning } from './groups/tuning.js';
import type { GossipKeys } from './keys/gossip-keys.js';
import type { TicketKeys } from './keys/ticket-keys.js';
import type { Admission } from './members/admission.js';
import { changeMembers } from './members/change-members.js';
import type { DirectorAddresses } from './members/director-addresses.js';
import type { Membership } from './members/membership.js';

/** The parts that exist when the director belongs to a cluster. */
export interface ClusterParts {
  readonly access: Pick<AccessRecords, 'demandAdministrator'>;
  readonly channels: ChannelPool;
  readonly membership: Membership;
  readonly admission: Admission;
  readonly backup: Backup;
  readonly addresses: DirectorAddresses;
  readonly directory: Pick<DirectorDirectory, 'remove'>;
  readonly groupRecords: Pick<GroupRecords, 'withdraw'>;
  readonly tuning: Pick<GroupTuning, 'changes' | 'change'>;
  readonly gossipKeys: Pick<GossipKeys, 'rotate'>;
  readonly ticketKeys: Pick<TicketKeys, 'rotate'>;
}

export interface DirectorHandlersDependencies {
  /** Returns the answer to an introduction, or `undefined` when the director has none yet. */
  readonly introduction: () => IntroductionReply | undefined;
  readonly cluster: () => ClusterParts | undefined;
  /** The other nodes of the cluster. */
  readonly others: () => readonly ClusterMember[];
  readonly clock: Clock;
  readonly logger: Logger;
}

/** Serves `flotilla.director`. */
export function implementDirector(deps: DirectorHandlersDependencies): Implementation {
  const cluster = (): ClusterParts => {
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
      return await changeMembers(cluster(), { ...request, askedBy }, timeoutMs, deps);
    },
    rotateGossipKeys: async (_request, context) => {
      authorizeAdministrator(context);
      return await cluster().gossipKeys.rotate();
    },
    reach: async (_request, context) => {
      authorizeAdministrator(context);
      return { reaches: await reachAll(cluster().channels, deps.others(), REACH_MS) };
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
      return cluster().backup.chunks();
    },
  });
}

/** A director may speak only for the id in its certificate. */
function authorizeDirector({ peer }: CallContext, node: string): void {
  if (peer.role === 'director' && peer.id === node) return;
  throw RpcError.of(
    'FORBIDDEN',
    `the certificate is that of ${peer.role} ${peer.id}: it cannot speak for director ${node}`,
  );
}

const CHANGE_TIMEOUT_MS = 60_000;
const REACH_MS = 3_000;

import type { NodeId } from '../../base/index.js';
import type { MetadataUser } from '../../metadata/index.js';
import type { EtcdContext } from '../context.js';
import { etcdError, etcdErrorOf } from '../errors.js';
import { type GrpcCall, type GrpcMethods, unary } from '../grpc/method.js';
import { GrpcError, STATUS } from '../grpc/status.js';
import { type EtcdMember, type EtcdMemberChange, idOf } from '../members.js';
import * as pb from '../messages.js';
import type { Draft } from '../protobuf/schema.js';

/** etcd's Cluster service. The members are the directors. */
export function clusterMethods(context: EtcdContext): GrpcMethods<MetadataUser> {
  const { host } = context;
  const members = (): Draft<typeof pb.Member>[] => host.members().map(memberOf);
  return {
    '/etcdserverpb.Cluster/MemberList': unary(pb.MemberListRequest, pb.MemberListResponse, async (request, call) => {
      if (request.linearizable) await context.barrier(call.timeoutMs);
      return { header: context.header(), members: members() };
    }),
    '/etcdserverpb.Cluster/MemberAdd': unary(pb.MemberAddRequest, pb.MemberAddResponse, async (request, call) => {
      const { node, address } = newMember(request.peerURLs);
      if (host.members().some((member) => member.node === node)) throw etcdError('memberExists');
      await change(context, { action: 'add', node, address }, call);
      if (!request.isLearner)
        host.logger.info({ director: node }, 'added as a learner: promote it when it has caught up');
      const member = { ID: idOf(node), peerURLs: request.peerURLs, isLearner: true };
      return { header: context.header(), member, members: members() };
    }),
    '/etcdserverpb.Cluster/MemberRemove': unary(
      pb.MemberRemoveRequest,
      pb.MemberRemoveResponse,
      async ({ ID }, call) => {
        await change(context, { action: 'remove', node: nodeOf(context, ID) }, call);
        return { header: context.header(), members: members() };
      },
    ),
    '/etcdserverpb.Cluster/MemberPromote': unary(
      pb.MemberPromoteRequest,
      pb.MemberPromoteResponse,
      async ({ ID }, call) => {
        const node = nodeOf(context, ID);
        if (host.members().some((member) => member.node === node && !member.isLearner))
          throw etcdError('memberNotLearner');
        await change(context, { action: 'promote', node }, call);
        return { header: context.header(), members: members() };
      },
    ),
    '/etcdserverpb.Cluster/MemberUpdate': unary(pb.MemberUpdateRequest, pb.MemberUpdateResponse, ({ ID }) => {
      nodeOf(context, ID);
      const message = 'flotilla: directors publish their addresses themselves; start it with another --advertise';
      throw new GrpcError(STATUS.unimplemented, message);
    }),
  };
}

/** The director with this etcd member ID. @throws GrpcError */
export function nodeOf({ host }: EtcdContext, ID: number): NodeId {
  const member = host.members().find(({ node }) => idOf(node) === ID);
  if (member === undefined) throw etcdError('memberNotFound');
  return member.node;
}

/** Changes the members if the caller administers the cluster. @throws GrpcError */
export async function change(
  context: EtcdContext,
  request: EtcdMemberChange,
  call: GrpcCall<MetadataUser>,
): Promise<void> {
  const { host, audit } = context;
  const note = (result: string): void => audit.recordAction(call.user, METHODS[request.action], request, result);
  try {
    if (context.mayHaveMissedChanges) await context.barrier(call.timeoutMs);
    call.user.demand('administer');
    await host.changeMembers(request, call.user.id, call.timeoutMs);
    note('ok');
  } catch (thrown) {
    const error = etcdErrorOf(thrown);
    // A denied call is audited anyway.
    if (error.status !== STATUS.permissionDenied) note(error.message);
    throw error;
  }
}

const METHODS = {
  add: 'etcdserverpb.Cluster/MemberAdd',
  promote: 'etcdserverpb.Cluster/MemberPromote',
  remove: 'etcdserverpb.Cluster/MemberRemove',
  transfer: 'etcdserverpb.Maintenance/MoveLeader',
} as const;

function memberOf({ node, address, clientUrl, isLearner, hasStarted }: EtcdMember): Draft<typeof pb.Member> {
  return {
    ID: idOf(node),
    // Clients treat a member without a name as not started.
    name: hasStarted ? node : '',
    peerURLs: address === undefined ? [] : [`https://${address}`],
    clientURLs: clientUrl === undefined ? [] : [clientUrl],
    isLearner,
  };
}

/**
 * etcd's clients send only URLs, but a director is known by the id in its certificate. So the id has to be the user in the
 * URL: `http://d4@127.0.0.1:7404`.
 */
function newMember([url = '']: readonly string[]): { readonly node: NodeId; readonly address: string } {
  const [, node, address] = /^https?:\/\/([A-Za-z0-9][A-Za-z0-9._-]{0,63})@([^/]+:\d+)\/?$/.exec(url) ?? [];
  if (node !== undefined && address !== undefined) return { node: node as NodeId, address };
  const message = `${etcdError('memberBadUrls').message}: name the director's id in the URL, as in http://d4@127.0.0.1:7404`;
  throw new GrpcError(STATUS.invalidArgument, message);
}

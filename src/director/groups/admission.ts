import {
  type AdmissionReply,
  type AdmissionRequest,
  DirectorService,
  decodeAdmissionReply,
  type MembershipRequest,
} from '../../admin/index.js';
import { type NodeId, RpcError } from '../../base/index.js';
import { type CallOptions, type MethodRef, methodRef } from '../../rpc/index.js';

export interface GroupAdmissionDependencies {
  /** Returns the other directors whose addresses are known. */
  readonly others: () => readonly NodeId[];
  /** Calls another director. */
  readonly call: (to: NodeId, method: MethodRef, request: unknown, options: CallOptions) => Promise<unknown>;
}

/**
 * Makes this director a member of a group that was bootstrapped without it. It asks the others one by one for its
 * member id, and asks to be added as a learner if it has none. An existing membership from
 * `flotilla member add --group` is reused.
 *
 * @param signal ends the request with `CANCELLED_BY_CALLER`
 * @returns its member id, which now belongs to its data directory
 * @throws RpcError `MEMBER_CLAIMED` when another data directory has used that id, otherwise the error of the last
 *   director asked
 */
export async function askForGroup(
  deps: GroupAdmissionDependencies,
  group: number,
  self: AdmissionRequest,
  signal: AbortSignal,
): Promise<number> {
  let last = RpcError.of('NO_LEADER', 'no other director is known');
  for (const to of deps.others()) {
    if (signal.aborted) throw RpcError.of('CANCELLED_BY_CALLER', 'the director is closing');
    try {
      return await askOne(deps, to, group, self, signal);
    } catch (thrown) {
      const error = RpcError.from(thrown);
      if (error.reason === 'MEMBER_CLAIMED') throw error;
      // A rejection by a director that runs the group is more informative than the reply of one that does not.
      if (error.reason !== 'GROUP_UNKNOWN' || last.reason === 'NO_LEADER') last = error;
    }
  }
  throw last;
}

async function askOne(
  { call }: GroupAdmissionDependencies,
  to: NodeId,
  group: number,
  self: AdmissionRequest,
  signal: AbortSignal,
): Promise<number> {
  const options = { ...OPTIONS, signal };
  const admit = async (): Promise<AdmissionReply> =>
    decodeAdmissionReply(await call(to, ADMIT, { ...self, group }, options));
  const reply = await admit().catch(async (thrown: unknown) => {
    if (RpcError.from(thrown).reason !== 'MEMBER_UNKNOWN') throw thrown;
    const change = { action: 'add', node: self.node, group } satisfies MembershipRequest;
    await call(to, CHANGE, change, options);
    return await admit();
  });
  const member = reply.members[String(group)];
  if (member === undefined) throw RpcError.of('GROUP_UNKNOWN', `${to} reports nothing about group ${group}`);
  return member;
}

const ADMIT = methodRef(DirectorService, 'admit');
const CHANGE = methodRef(DirectorService, 'changeMembers');
const OPTIONS = { priority: 'control', timeoutMs: 10_000, waitForReady: true } as const;

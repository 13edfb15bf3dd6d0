import { type NodeId, RpcError } from '../../base/index.js';
import { bidiStream, type CallContext, clientStream, defineService, unary } from '../../rpc/index.js';

/**
 * The service by which the Raft groups of directors reach each other. Other roles are rejected. All messages are bytes,
 * see `link-frames.ts`, `proposal-codec.ts` and `snapshots/frames.ts`.
 */
export const RaftService = defineService('flotilla.raft', {
  /** Carries the Raft messages of one traffic class, as long as the connection exists. */
  link: bidiStream<Uint8Array, Uint8Array>(),
  /** Proposes a command at the called node, which leads the group. */
  propose: unary<Uint8Array, Uint8Array>(),
  /** The same for a large command, in parts like those of a large batch of `link`. */
  proposeParts: clientStream<Uint8Array, Uint8Array>(),
  /** The data of large entries before they are appended, in parts; see `data-ahead.ts`. */
  ahead: bidiStream<Uint8Array, Uint8Array>(),
  /** Transfers one snapshot. */
  snapshot: bidiStream<Uint8Array, Uint8Array>({ compressible: false }),
});

/**
 * The id of the calling director, from its certificate.
 *
 * @throws RpcError `FORBIDDEN` when the caller is not a director
 */
export function callingDirector({ peer }: CallContext): NodeId {
  if (peer.role === 'director') return peer.id;
  throw RpcError.of('FORBIDDEN', `${peer.id} is a ${peer.role}; only directors may call ${RaftService.name}`);
}

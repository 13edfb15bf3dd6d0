import { type NodeId, RpcError } from '../../base/index.js';
import { type CallOptions, methodRef, type NodeChannel, watchAnswer } from '../../rpc/index.js';
import { callOptionsFor } from '../priority-header.js';
import type { GroupId, ProposeOptions } from '../replicated-group.js';
import { FrameQueue } from './frame-queue.js';
import { assembleParts, LargeFrames } from './large-batch.js';
import type { PeerNetworkOptions } from './options.js';
import { PART_BYTES_MAX, type PartPacer } from './part-pacer.js';
import type { LocalDirector } from './peer.js';
import { encodeProposal } from './proposal-codec.js';
import { RaftService } from './service.js';

/**
 * Sends a command to the leader of its group. A large one is sent in parts, like large log entries, so that it does not
 * block other groups. Resolves to the reply of the state machine.
 */
export async function forwardCommand(
  local: LocalDirector,
  pacer: PartPacer,
  channel: NodeChannel,
  to: NodeId,
  group: GroupId,
  command: Uint8Array,
  { priority, timeoutMs }: ProposeOptions,
): Promise<Uint8Array> {
  const { clusterId, clock } = local;
  const isUrgent = priority === 'urgent';
  const options = callOptionsOf(priority, timeoutMs, local.options.compressAboveBytes);
  const watch = watchAnswer(channel, clock);
  try {
    const reply = await (command.length > PART_BYTES_MAX
      ? sendParts(pacer, channel, [encodeProposal({ clusterId, group, isUrgent, command: EMPTY }), command], options)
      : sendWhole(channel, encodeProposal({ clusterId, group, isUrgent, command }), options));
    if (reply instanceof Uint8Array) return reply;
  } catch (thrown) {
    const error = RpcError.from(thrown);
    // A director of another cluster has got the leader's address, so there will be an election.
    throw error.reason === 'CLUSTER_MISMATCH' ? RpcError.of('NO_LEADER', error.message, { cause: error }) : thrown;
  } finally {
    watch.cancel();
  }
  throw RpcError.of('PEER_VIOLATION', `${to} answered a proposal with something other than bytes`);
}

/** Most commands have no priority. Their options are built without a spread, which is slow in V8. */
function callOptionsOf(
  priority: ProposeOptions['priority'],
  timeoutMs: number | undefined,
  compress: PeerNetworkOptions['compressAboveBytes'],
): CallOptions {
  if (priority === undefined) return { timeoutMs, compress };
  if (priority === 'urgent') return { timeoutMs, compress, priority: 'control' };
  return { timeoutMs, compress, ...callOptionsFor(priority) };
}

function sendWhole(channel: NodeChannel, input: Uint8Array, options: CallOptions): Promise<unknown> {
  return new Promise((resolve, reject) => channel.begin(PROPOSE, input, options, { resolve, reject }));
}

async function sendParts(
  pacer: PartPacer,
  channel: NodeChannel,
  pieces: readonly Uint8Array[],
  options: CallOptions,
): Promise<unknown> {
  const bytes = pieces.reduce((sum, piece) => sum + piece.length, 0);
  const parts = new LargeFrames(pieces, bytes, PART_BYTES_MAX);
  const frames = new FrameQueue(() => undefined, pacer);
  frames.pushLarge(parts, () => undefined);
  frames.end();
  try {
    return await channel.clientStream(PROPOSE_PARTS, frames, options);
  } catch (error) {
    throw parts.isOver ? error : RpcError.from(error).copy({ maybeExecuted: false, cause: error });
  } finally {
    frames.drop();
  }
}

/** Reassembles the parts of a large proposal. */
export async function receiveParts(frames: AsyncIterable<unknown>): Promise<Buffer> {
  let command: Buffer | undefined;
  for await (const bytes of assembleParts(frames, (first) => 4 * first.length)) {
    if (command !== undefined) throw RpcError.of('MESSAGE_UNDECODABLE', 'a call has more than one forwarded proposal');
    command = bytes;
  }
  if (command === undefined)
    throw RpcError.of('MESSAGE_UNDECODABLE', 'the last part of a forwarded proposal is missing');
  return command;
}

const PROPOSE = methodRef(RaftService, 'propose');
const PROPOSE_PARTS = methodRef(RaftService, 'proposeParts');
const EMPTY = new Uint8Array(0);

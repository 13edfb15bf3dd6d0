/**
 * The frames on the streams between two directors. Each message of a stream is one frame:
 *
 * ```
 *   u8 kind · body
 *   1 batch      Raft messages (encode-messages)
 *   2 part       a part of a batch that is too large for one frame; another part follows
 *   3 last part  the last part of such a batch
 *   4 hello      u8 version · u8 class · 8 bytes instance · u8 length · cluster id · u8 length · address (may be empty)
 *   5 ping       answered immediately by a pong
 *   6 pong
 *   7 alive      f64 epoch: the sender is alive; see node-liveness
 *   8 handover   u16 group · f64 term · UTF-8 text: why the sender transfers its leadership of this term
 * ```
 *
 * Numbers are little-endian, and unknown kinds are ignored. The first frame of each direction is a hello, and one with another cluster id
 * fails with `CLUSTER_MISMATCH`. Both directors use the link that the one with the smaller id has opened.
 */
import { formatAddress, parseAddress, type SocketAddress } from '../../base/index.js';
import type { HandoverNote } from '../group/network.js';
import type { Term } from '../log-entry.js';
import type { GroupId } from '../replicated-group.js';

export const FRAME_KIND = {
  BATCH: 1,
  PART: 2,
  LAST_PART: 3,
  HELLO: 4,
  PING: 5,
  PONG: 6,
  ALIVE: 7,
  HANDOVER: 8,
} as const;

/** The first frame of each direction. It identifies the sender. */
export interface LinkHello {
  /** The traffic class of the stream: 0 control, 1 data. */
  readonly classNumber: number;
  /**
   * A random number that each process chooses at its start. It distinguishes a restarted peer from one that only dialed
   * again.
   */
  readonly instance: string;
  readonly clusterId: string;
  /** The address at which the sender listens. */
  readonly address: SocketAddress | undefined;
}

/** Encodes a hello. `instance` has 16 hex digits, and the other texts at most 255 bytes. */
export function encodeHello({ classNumber, instance, clusterId, address }: LinkHello): Buffer {
  const cluster = Buffer.from(clusterId, 'utf8');
  const where = Buffer.from(address === undefined ? '' : formatAddress(address), 'utf8');
  return Buffer.concat([
    Buffer.of(FRAME_KIND.HELLO, HELLO_VERSION, classNumber),
    Buffer.from(instance, 'hex'),
    Buffer.of(cluster.length),
    cluster,
    Buffer.of(where.length),
    where,
  ]);
}

/** Decodes a hello. Returns `undefined` for other frames and for unknown versions. */
export function decodeHello(frame: Buffer): LinkHello | undefined {
  if (frame.length < HELLO_HEAD_BYTES || frame[0] !== FRAME_KIND.HELLO || frame[1] !== HELLO_VERSION) return undefined;
  const classNumber = frame[2] ?? 0;
  const instance = frame.toString('hex', 3, 11);
  const clusterEnd = HELLO_HEAD_BYTES + (frame[11] ?? 0);
  const end = clusterEnd + 1 + (frame[clusterEnd] ?? 0);
  if (classNumber > 1 || clusterEnd >= frame.length || end !== frame.length) return undefined;
  const clusterId = frame.toString('utf8', HELLO_HEAD_BYTES, clusterEnd);
  const where = frame.toString('utf8', clusterEnd + 1, end);
  try {
    return { classNumber, instance, clusterId, address: where === '' ? undefined : parseAddress(where) };
  } catch {
    return undefined;
  }
}

export function encodeAlive(epoch: number): Buffer {
  const frame = Buffer.allocUnsafe(ALIVE_BYTES);
  frame[0] = FRAME_KIND.ALIVE;
  frame.writeDoubleLE(epoch, 1);
  return frame;
}

/** Returns the epoch; `undefined` for other frames. */
export function decodeAlive(frame: Buffer): number | undefined {
  if (frame.length !== ALIVE_BYTES || frame[0] !== FRAME_KIND.ALIVE) return undefined;
  const epoch = frame.readDoubleLE(1);
  return Number.isSafeInteger(epoch) && epoch > 0 ? epoch : undefined;
}

export function encodeHandover({ group, term, why }: HandoverNote): Buffer {
  const frame = Buffer.alloc(HANDOVER_BYTES_MAX);
  frame[0] = FRAME_KIND.HANDOVER;
  frame.writeUInt16LE(group, 1);
  frame.writeDoubleLE(term, 3);
  return frame.subarray(0, HANDOVER_HEAD_BYTES + frame.write(why, HANDOVER_HEAD_BYTES));
}

/** Returns `undefined` for other frames. The text is for a log line, so control characters become spaces. */
export function decodeHandover(frame: Buffer): HandoverNote | undefined {
  if (frame[0] !== FRAME_KIND.HANDOVER) return undefined;
  if (frame.length < HANDOVER_HEAD_BYTES || frame.length > HANDOVER_BYTES_MAX) return undefined;
  const term = frame.readDoubleLE(3);
  if (!Number.isSafeInteger(term) || term < 1) return undefined;
  const why = frame.toString('utf8', HANDOVER_HEAD_BYTES).replace(/\p{Cc}/gu, ' ');
  return { group: frame.readUInt16LE(1) as GroupId, term: term as Term, why };
}

const HANDOVER_HEAD_BYTES = 11;
const HANDOVER_BYTES_MAX = HANDOVER_HEAD_BYTES + 255;
const ALIVE_BYTES = 9;
const HELLO_VERSION = 1;
const HELLO_HEAD_BYTES = 12;
export const PING_FRAME: Uint8Array = Uint8Array.of(FRAME_KIND.PING);
export const PONG_FRAME: Uint8Array = Uint8Array.of(FRAME_KIND.PONG);

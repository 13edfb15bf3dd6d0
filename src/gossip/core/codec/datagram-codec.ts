/**
 * Encodes and decodes the content of datagrams. Encryption (sealing) is a separate step. The format:
 *
 * ```
 *   | version u8 = 1 | sender: length u8, ASCII | message | message | ...
 *   message: | type u8 | length of the rest, varint | fields |
 *
 *   1 ping         seq, target id, optionally a u32 checksum
 *   2 ack          seq, then 1 if the ping had a checksum that equals the receiver's
 *   3 pingRequest  seq, 1 to request a nack, target id, address
 *   4 nack         seq
 *   5 alive        id, incarnation, address, tags
 *   6 suspect      id, incarnation, id of the accuser
 *   7 dead         id, incarnation, id of the accuser
 *   8 left         id, incarnation
 * ```
 *
 * `seq` and incarnations are varints. `fields.ts` encodes ids, addresses and tags.
 *
 * The reader skips messages of unknown types, and bytes after the known fields of a message, so that newer versions can
 * add both. Any other violation of the format makes the whole datagram invalid.
 */
import { ByteReader, ByteWriter, MalformedBytes, type NodeId, uintBytes, unreachable } from '../../../base/index.js';
import { GOSSIP_BOUNDS } from '../bounds.js';
import type { Alive, Datagram, GossipMessage } from '../messages.js';
import {
  addressSize,
  idSize,
  readAddress,
  readId,
  readTags,
  readUint32,
  tagsSize,
  writeAddress,
  writeTags,
  writeText,
} from './fields.js';

/** Encodes a datagram. Its size is {@link datagramHeaderSize} plus {@link messageSize} for each message. */
export function encodeDatagram(sender: NodeId, messages: readonly GossipMessage[]): Uint8Array {
  writer.clear();
  writer.byte(VERSION);
  writeText(writer, sender);
  for (const message of messages) {
    writer.byte(TYPES[message.type]);
    writer.uint(fieldsSize(message));
    writeFields(writer, message);
  }
  return writer.copyOut();
}

/** Decodes a datagram. Returns a description of the problem when the bytes are invalid. Never throws. */
export function decodeDatagram(bytes: Uint8Array): Datagram | string {
  try {
    const from = new ByteReader(bytes);
    if (from.byte() !== VERSION) return 'the datagram has an unsupported version';
    const sender = readId(from);
    const messages: GossipMessage[] = [];
    for (let seen = 0; !from.isAtEnd; seen += 1) {
      if (seen === GOSSIP_BOUNDS.datagramMessagesMax) return 'the datagram has too many messages';
      const type = from.byte();
      const message = readFields(type, new ByteReader(from.data()));
      if (message !== undefined) messages.push(message);
    }
    return { sender, messages };
  } catch (error) {
    if (error instanceof MalformedBytes) return error.message;
    throw error;
  }
}

export function datagramHeaderSize(sender: NodeId): number {
  return 1 + idSize(sender);
}

/** Size of one message in a datagram. */
export function messageSize(message: GossipMessage): number {
  const size = fieldsSize(message);
  return 1 + uintBytes(size) + size;
}

function fieldsSize(message: GossipMessage): number {
  switch (message.type) {
    case 'ping':
      return uintBytes(message.seq) + idSize(message.target) + (message.checksum === undefined ? 0 : 4);
    case 'ack':
      return uintBytes(message.seq) + (message.isInSync ? 1 : 0);
    case 'nack':
      return uintBytes(message.seq);
    case 'pingRequest':
      return uintBytes(message.seq) + 1 + idSize(message.target) + addressSize(message.address);
    case 'alive':
      return aliveSize(message);
    case 'suspect':
    case 'dead':
      return idSize(message.id) + uintBytes(message.incarnation) + idSize(message.by);
    case 'left':
      return idSize(message.id) + uintBytes(message.incarnation);
    default:
      return unreachable(message);
  }
}

function writeFields(to: ByteWriter, message: GossipMessage): void {
  switch (message.type) {
    case 'ping':
      to.uint(message.seq);
      writeText(to, message.target);
      if (message.checksum !== undefined) to.uint32BE(message.checksum);
      return;
    case 'ack':
      to.uint(message.seq);
      if (message.isInSync) to.byte(1);
      return;
    case 'nack':
      to.uint(message.seq);
      return;
    case 'pingRequest':
      to.uint(message.seq);
      to.byte(message.wantsNack ? 1 : 0);
      writeText(to, message.target);
      writeAddress(to, message.address);
      return;
    case 'alive':
      writeAlive(to, message);
      return;
    case 'suspect':
    case 'dead':
      writeText(to, message.id);
      to.uint(message.incarnation);
      writeText(to, message.by);
      return;
    case 'left':
      writeText(to, message.id);
      to.uint(message.incarnation);
      return;
    default:
      unreachable(message);
  }
}

/** Returns `undefined` for a type that this version does not know. */
function readFields(type: number, from: ByteReader): GossipMessage | undefined {
  switch (type) {
    case TYPES.ping:
      return readPing(from);
    case TYPES.ack:
      return readAck(from);
    case TYPES.nack:
      return { type: 'nack', seq: readUint32(from) };
    case TYPES.pingRequest:
      return readPingRequest(from);
    case TYPES.alive:
      return readAlive(from);
    case TYPES.suspect:
      return { type: 'suspect', id: readId(from), incarnation: readUint32(from), by: readId(from) };
    case TYPES.dead:
      return { type: 'dead', id: readId(from), incarnation: readUint32(from), by: readId(from) };
    case TYPES.left:
      return { type: 'left', id: readId(from), incarnation: readUint32(from) };
    default:
      return undefined;
  }
}

function readPing(from: ByteReader): GossipMessage {
  const seq = readUint32(from);
  const target = readId(from);
  return from.isAtEnd ? { type: 'ping', seq, target } : { type: 'ping', seq, target, checksum: from.uint32BE() };
}

function readAck(from: ByteReader): GossipMessage {
  const seq = readUint32(from);
  return !from.isAtEnd && from.byte() === 1 ? { type: 'ack', seq, isInSync: true } : { type: 'ack', seq };
}

function readPingRequest(from: ByteReader): GossipMessage {
  const seq = readUint32(from);
  const wantsNack = from.byte() === 1;
  return { type: 'pingRequest', seq, wantsNack, target: readId(from), address: readAddress(from) };
}

export function writeAlive(to: ByteWriter, alive: Alive): void {
  writeText(to, alive.id);
  to.uint(alive.incarnation);
  writeAddress(to, alive.address);
  writeTags(to, alive.tags);
}

export function readAlive(from: ByteReader): Alive {
  return {
    type: 'alive',
    id: readId(from),
    incarnation: readUint32(from),
    address: readAddress(from),
    tags: readTags(from),
  };
}

function aliveSize(alive: Alive): number {
  return idSize(alive.id) + uintBytes(alive.incarnation) + addressSize(alive.address) + tagsSize(alive.tags);
}

const VERSION = 1;
const TYPES = { ping: 1, ack: 2, pingRequest: 3, nack: 4, alive: 5, suspect: 6, dead: 7, left: 8 } as const;

/** Shared by all calls: encoding is synchronous, and its result is a copy. */
const writer = new ByteWriter();

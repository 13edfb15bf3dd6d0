/** The half of `reply-codec.ts` that only directors need. */
import { ByteWriter, uintBytes } from '../../base/index.js';
import type { KeyValue } from './key-value.js';
import type { KvAnswer, KvReply, TxnOpReply, TxnReply } from './reply.js';
import { CODES, PUT_CODE, VERSION } from './reply-codec.js';

/** Encodes a reply as `version (1) · revision · code · fields`, with numbers and texts as in an encoded command. */
export function encodeReply({ revision, answer }: KvReply): Uint8Array {
  const itemsBytes = bytesOfItems(answer);
  // For a large reply, growing the shared buffer and then copying it takes four times as long as writing it once.
  const isLarge = itemsBytes > LARGE_BYTES;
  const to = isLarge ? new ByteWriter(itemsBytes + OVERHEAD_BYTES) : writer;
  if (!isLarge) writer.clear();
  to.byte(VERSION);
  to.uint(revision);
  to.byte(CODES.indexOf(answer.type));
  writeAnswer(to, answer);
  return isLarge ? to.view() : to.copyOut();
}

/** Upper bound for the size of the keys and values in a reply. */
function bytesOfItems(answer: KvAnswer): number {
  if (answer.type === 'txn')
    return answer.replies.reduce((sum, reply) => sum + OVERHEAD_BYTES + bytesOfItems(reply), 0);
  if (answer.type !== 'range' && answer.type !== 'delete') return 0;
  const items = answer.type === 'range' ? answer.items : answer.previous;
  let bytes = 0;
  for (const { key, value } of items) bytes += key.length + value.length + ITEM_BYTES;
  return bytes;
}

/** Encodes the reply to a put that returns no previous value, which is the most frequent reply by far. */
export function encodePutReply(revision: number): Uint8Array {
  writer.clear();
  writePutReply(writer, revision);
  return writer.copyOut();
}

/** Like {@link encodePutReply}, but appends the bytes to `to`. */
export function writePutReply(to: ByteWriter, revision: number): void {
  to.byte(VERSION);
  to.uint(revision);
  to.byte(PUT_CODE);
  to.byte(0); // no item
}

/** The length of what {@link encodePutReply} returns. */
export function putReplyBytes(revision: number): number {
  return 3 + uintBytes(revision);
}

function writeAnswer(writer: ByteWriter, answer: KvAnswer): void {
  switch (answer.type) {
    case 'put':
    case 'delete':
    case 'range':
      writeOpReply(writer, answer);
      return;
    case 'txn':
      writeTxnReply(writer, answer);
      return;
    case 'lease':
      writer.uint(answer.lease);
      writer.uint(answer.ttlMs);
      writer.uint(answer.remainingMs);
      writer.uint(answer.keys.length);
      for (const key of answer.keys) writer.latin1(key);
      return;
    case 'revoked':
      writer.uint(answer.keys);
      return;
    case 'expired':
      writer.uint(answer.leases.length);
      for (const lease of answer.leases) writer.uint(lease);
      writer.byte(answer.more ? 1 : 0);
      return;
    case 'compacted':
      writer.byte(answer.more ? 1 : 0);
      return;
    case 'error':
      writer.text(answer.reason);
      writer.text(answer.message);
      return;
    default:
      return;
  }
}

function writeTxnReply(writer: ByteWriter, { succeeded, replies }: TxnReply): void {
  writer.byte(succeeded ? 1 : 0);
  writer.uint(replies.length);
  for (const reply of replies) {
    writer.byte(CODES.indexOf(reply.type));
    if (reply.type === 'txn') writeTxnReply(writer, reply);
    else writeOpReply(writer, reply);
  }
}

function writeOpReply(writer: ByteWriter, reply: TxnOpReply): void {
  if (reply.type === 'put') {
    writeItems(writer, reply.previous === undefined ? [] : [reply.previous]);
    return;
  }
  if (reply.type === 'delete') {
    writer.uint(reply.deleted);
    writeItems(writer, reply.previous);
    return;
  }
  writer.uint(reply.count);
  writer.byte(reply.more ? 1 : 0);
  writeItems(writer, reply.items);
}

export function writeItems(writer: ByteWriter, items: readonly KeyValue[]): void {
  writer.uint(items.length);
  for (const item of items) {
    writer.latin1(item.key);
    writer.data(item.value);
    writer.uint(item.createRevision);
    writer.uint(item.modRevision);
    writer.uint(item.version);
    writer.uint(item.lease);
  }
}

const LARGE_BYTES = 64 * 1024;
/** For the numbers of an item, each of which has at most eight bytes. */
const ITEM_BYTES = 48;
/** For the numbers of a reply. */
const OVERHEAD_BYTES = 64;
/** Shared by all replies: encoding is synchronous, so no two replies are encoded at the same time. */
const writer = new ByteWriter(4_096);

import {
  ByteReader,
  ByteWriter,
  LIMITS,
  MalformedBytes,
  RPC_REASONS,
  RpcError,
  type RpcReason,
  uintBytes,
} from '../../base/index.js';
import type { KeyValue } from './key-value.js';
import type { KvAnswer, KvReply, TxnOpReply, TxnReply } from './reply.js';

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

/**
 * Reads a reply of {@link encodePutReply} in `bytes`, from offset `from` to `to`. Returns its revision, or -1 when it
 * is any other reply.
 */
export function readPutReply(bytes: Uint8Array, from: number, to: number): number {
  if (to - from < 4 || bytes[from] !== VERSION || bytes[to - 2] !== PUT_CODE || bytes[to - 1] !== 0) return -1;
  if (to - from > 4 && bytes[to - 3] === 0) return -1; // the revision is not in its shortest form
  let revision = 0;
  let scale = 1;
  for (let at = from + 1; at < to - 2; at += 1, scale *= 0x80) {
    const byte = bytes[at] as number;
    if (byte < 0x80 !== (at === to - 3)) return -1;
    revision += (byte & 0x7f) * scale;
  }
  return Number.isSafeInteger(revision) ? revision : -1;
}

/** Decodes a reply; its values are views into `bytes`. @throws RpcError `MESSAGE_UNDECODABLE` */
export function decodeReply(bytes: Uint8Array): KvReply {
  try {
    const reader = new ByteReader(bytes);
    if (reader.byte() !== VERSION) throw new MalformedBytes('the version is unknown');
    const revision = reader.uint();
    const answer = readAnswer(reader);
    reader.end();
    return { revision, answer };
  } catch (error) {
    if (!(error instanceof MalformedBytes)) throw error;
    throw RpcError.of('MESSAGE_UNDECODABLE', `the reply of the metadata store is malformed: ${error.message}`);
  }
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

function readAnswer(reader: ByteReader): KvAnswer {
  const type = CODES[reader.byte()];
  switch (type) {
    case 'put':
    case 'delete':
    case 'range':
      return readOpReply(reader, type);
    case 'txn':
      return readTxnReply(reader, 0);
    case 'lease': {
      const [lease, ttlMs, remainingMs] = [reader.uint(), reader.uint(), reader.uint()];
      return { type, lease, ttlMs, remainingMs, keys: reader.list((from) => from.latin1()) };
    }
    case 'revoked':
      return { type, keys: reader.uint() };
    case 'expired':
      return { type, leases: reader.list((from) => from.uint()), more: reader.byte() === 1 };
    case 'compacted':
      return { type, more: reader.byte() === 1 };
    case 'error':
      return { type, reason: readReason(reader), message: reader.text() };
    default:
      throw new MalformedBytes('the type of the reply is unknown');
  }
}

function readTxnReply(reader: ByteReader, depth: number): TxnReply {
  if (depth > LIMITS.kvTxnDepthMax) throw new MalformedBytes('transactions are nested too deeply');
  const succeeded = reader.byte() === 1;
  return { type: 'txn', succeeded, replies: reader.list((from) => readStepReply(from, depth)) };
}

function readStepReply(reader: ByteReader, depth: number): TxnOpReply | TxnReply {
  const type = CODES[reader.byte()];
  if (type === 'txn') return readTxnReply(reader, depth + 1);
  if (type !== 'put' && type !== 'delete' && type !== 'range')
    throw new MalformedBytes('the reply to an operation is unknown');
  return readOpReply(reader, type);
}

function readOpReply(reader: ByteReader, type: TxnOpReply['type']): TxnOpReply {
  if (type === 'put') return { type, previous: reader.list(readItem)[0] };
  if (type === 'delete') return { type, deleted: reader.uint(), previous: reader.list(readItem) };
  const count = reader.uint();
  const more = reader.byte() === 1;
  return { type, items: reader.list(readItem), count, more };
}

export function readItem(reader: ByteReader): KeyValue {
  const key = reader.latin1();
  const value = reader.data();
  const [createRevision, modRevision] = [reader.uint(), reader.uint()];
  return { key, value, createRevision, modRevision, version: reader.uint(), lease: reader.uint() };
}

/** A newer director may send reasons that this version does not know. */
export function readReason(reader: ByteReader): RpcReason {
  const text = reader.text();
  return Object.hasOwn(RPC_REASONS, text) ? (text as RpcReason) : 'APPLICATION';
}

const VERSION = 1;
const LARGE_BYTES = 64 * 1024;
/** For the numbers of an item, each of which has at most eight bytes. */
const ITEM_BYTES = 48;
/** For the numbers of a reply. */
const OVERHEAD_BYTES = 64;
/** Shared by all replies: encoding is synchronous, so no two replies are encoded at the same time. */
const writer = new ByteWriter(4_096);

/** The code of an answer is its index in this list. New types go to the end, because snapshots hold these codes. */
const CODES: readonly KvAnswer['type'][] = [
  'put',
  'delete',
  'range',
  'txn',
  'lease',
  'revoked',
  'expired',
  'compacted',
  'error',
];
const PUT_CODE = CODES.indexOf('put');

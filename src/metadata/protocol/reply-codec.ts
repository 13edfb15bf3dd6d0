import { ByteReader, LIMITS, MalformedBytes, RPC_REASONS, RpcError, type RpcReason } from '../../base/index.js';
import type { KeyValue } from './key-value.js';
import type { KvAnswer, KvReply, TxnOpReply, TxnReply } from './reply.js';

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

export const VERSION = 1;

/** The code of an answer is its index in this list. New types go to the end, because snapshots hold these codes. */
export const CODES: readonly KvAnswer['type'][] = [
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
export const PUT_CODE = CODES.indexOf('put');

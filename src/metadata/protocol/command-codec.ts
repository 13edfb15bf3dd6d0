import { ByteWriter, isRangeError, RpcError } from '../../base/index.js';
import type { Comparison, KvCommand, KvRequest, Operator, TxnCommand, TxnOp } from './command.js';
import type { KeyRange } from './key-value.js';

/**
 * Encodes a request as `version (1) · flags · [session: id, sequence, acknowledged] · command`. A command is its code
 * followed by its fields in declaration order. Numbers are varints; strings and values are
 * length-prefixed.
 *
 * @throws RpcError `KV_INVALID` for a number that is negative, has a fraction or is too large
 */
export function encodeRequest(request: KvRequest): Uint8Array {
  writer.clear();
  writeRequest(writer, request);
  return writer.copyOut();
}

/** Like {@link encodeRequest}, but appends the bytes to `writer`. */
export function writeRequest(writer: ByteWriter, { command, origin, session }: KvRequest): void {
  try {
    writer.byte(REQUEST_VERSION);
    writer.byte((origin === 'cluster' ? CLUSTER_FLAG : 0) | (session === undefined ? 0 : SESSION_FLAG));
    if (session !== undefined) {
      writer.uint(session.id);
      writer.uint(session.sequence);
      writer.uint(session.acknowledged);
    }
    writeCommand(writer, command);
  } catch (error) {
    if (isRangeError(error)) throw RpcError.of('KV_INVALID', error.message);
    throw error;
  }
}

function writeCommand(writer: ByteWriter, command: KvCommand): void {
  writer.byte(COMMAND_CODES.indexOf(command.type));
  switch (command.type) {
    case 'put':
    case 'delete':
    case 'range':
      writeOp(writer, command);
      return;
    case 'txn':
      writeTxn(writer, command);
      return;
    case 'grantLease':
      writer.uint(command.ttlMs);
      writer.uint(command.nowMs);
      return;
    case 'openLease':
    case 'createLease':
      writer.uint(command.lease);
      writer.uint(command.ttlMs);
      writer.uint(command.nowMs);
      return;
    case 'keepAlive':
      writer.uint(command.lease);
      writer.uint(command.nowMs);
      return;
    case 'revokeLease':
      writer.uint(command.lease);
      return;
    case 'timeToLive':
      writer.uint(command.lease);
      writer.byte(command.withKeys ? 1 : 0);
      return;
    case 'expireLeases':
      writer.uint(command.nowMs);
      return;
    default:
      writer.uint(command.revision);
      return;
  }
}

function writeTxn(writer: ByteWriter, { compare, thenOps, elseOps }: TxnCommand): void {
  writer.uint(compare.length);
  for (const comparison of compare) writeComparison(writer, comparison);
  for (const steps of [thenOps, elseOps]) {
    writer.uint(steps.length);
    for (const step of steps) {
      writer.byte(COMMAND_CODES.indexOf(step.type));
      if (step.type === 'txn') writeTxn(writer, step);
      else writeOp(writer, step);
    }
  }
}

function writeOp(writer: ByteWriter, op: TxnOp): void {
  if (op.type === 'put') {
    writer.latin1(op.key);
    writer.data(op.value);
    writer.uint(op.lease);
    writer.byte((op.returnPrevious ? 1 : 0) | (op.keepsValue === true ? 2 : 0) | (op.keepsLease === true ? 4 : 0));
    return;
  }
  writeRange(writer, op.range);
  if (op.type === 'delete') {
    writer.byte(op.returnPrevious ? 1 : 0);
  } else {
    writer.uint(op.limit);
    writer.uint(op.revision);
    writer.byte((op.keysOnly ? 1 : 0) | (op.countOnly ? 2 : 0) | (op.countsAll === true ? 4 : 0));
  }
}

export function writeRange(writer: ByteWriter, { from, to }: KeyRange): void {
  writer.latin1(from);
  writer.byte(to === undefined ? 0 : 1);
  if (to !== undefined) writer.latin1(to);
}

function writeComparison(writer: ByteWriter, comparison: Comparison): void {
  const { target, key, range } = comparison;
  writer.byte(TARGETS.indexOf(target) | (range === undefined ? 0 : RANGE_FLAG));
  if (range === undefined) writer.latin1(key);
  else writeRange(writer, range);
  if (comparison.target === 'exists') {
    writer.byte(comparison.operand ? 1 : 0);
    return;
  }
  writer.byte(OPERATORS.indexOf(comparison.operator));
  if (comparison.target === 'value') writer.data(comparison.operand);
  else writer.uint(comparison.operand);
}

export const REQUEST_VERSION = 1;
/** Shared by all requests: encoding is synchronous, so no two requests are encoded at the same time. */
const writer = new ByteWriter(4_096);
export const CLUSTER_FLAG = 1;
export const SESSION_FLAG = 2;

/** The code of a command is its index in this list. New types go to the end, because logs hold these codes. */
export const COMMAND_CODES: readonly KvCommand['type'][] = [
  'put',
  'delete',
  'range',
  'txn',
  'grantLease',
  'keepAlive',
  'revokeLease',
  'timeToLive',
  'expireLeases',
  'compact',
  'openLease',
  'createLease',
];
export const TARGETS: readonly Comparison['target'][] = [
  'version',
  'createRevision',
  'modRevision',
  'lease',
  'value',
  'exists',
];
/** Added to the code of a target when a range is compared. */
export const RANGE_FLAG = 0x80;
export const OPERATORS: readonly Operator[] = ['=', '!=', '<', '>'];

/** The half of `command-codec.ts` that only directors need. */
import { ByteReader, LIMITS, MalformedBytes } from '../../base/index.js';
import type { Comparison, KvCommand, KvRequest, SessionStamp, TxnCommand, TxnOp, TxnStep } from './command.js';
import {
  CLUSTER_FLAG,
  COMMAND_CODES,
  OPERATORS,
  RANGE_FLAG,
  REQUEST_VERSION,
  SESSION_FLAG,
  TARGETS,
} from './command-codec.js';
import type { KeyRange } from './key-value.js';
import { CommandRejection } from './rejection.js';

/**
 * Decodes a request; its values are views into `bytes`.
 *
 * @param stepsMax maximum number of comparisons and operations in a transaction
 * @throws CommandRejection `KV_INVALID`, `KV_TOO_LARGE`
 */
export function decodeRequest(bytes: Uint8Array, stepsMax: number = LIMITS.kvTxnStepsMax): KvRequest {
  try {
    const reader = new ByteReader(bytes);
    if (reader.byte() !== REQUEST_VERSION) throw new MalformedBytes('the version is unknown');
    const flags = reader.byte();
    if (flags > (CLUSTER_FLAG | SESSION_FLAG)) throw new MalformedBytes('a flag is unknown');
    const session = (flags & SESSION_FLAG) === 0 ? undefined : readSession(reader);
    const command = readCommand(reader, stepsMax);
    reader.end();
    return { command, origin: (flags & CLUSTER_FLAG) === 0 ? 'user' : 'cluster', session };
  } catch (error) {
    if (error instanceof MalformedBytes)
      throw new CommandRejection('KV_INVALID', `the command is malformed: ${error.message}`);
    throw error;
  }
}

function readSession(reader: ByteReader): SessionStamp {
  return { id: reader.uint(), sequence: reader.uint(), acknowledged: reader.uint() };
}

function readCommand(reader: ByteReader, stepsMax: number): KvCommand {
  const type = COMMAND_CODES[reader.byte()];
  switch (type) {
    case 'put':
    case 'delete':
    case 'range':
      return readOp(reader, type);
    case 'txn':
      return readTxn(reader, 0, { left: stepsMax, max: stepsMax });
    case 'grantLease':
      return { type, ttlMs: reader.uint(), nowMs: reader.uint() };
    case 'openLease':
    case 'createLease':
      return { type, lease: reader.uint(), ttlMs: reader.uint(), nowMs: reader.uint() };
    case 'keepAlive':
      return { type, lease: reader.uint(), nowMs: reader.uint() };
    case 'revokeLease':
      return { type, lease: reader.uint() };
    case 'timeToLive':
      return { type, lease: reader.uint(), withKeys: readFlag(reader) };
    case 'expireLeases':
      return { type, nowMs: reader.uint() };
    case 'compact':
      return { type, revision: reader.uint() };
    default:
      throw new MalformedBytes('the type of the command is unknown');
  }
}

interface StepCount {
  left: number;
  readonly max: number;
}

/**
 * @param steps rejects an oversized transaction early: a message can hold a million steps, which take seconds to decode
 */
function readTxn(reader: ByteReader, depth: number, steps: StepCount): TxnCommand {
  if (depth > LIMITS.kvTxnDepthMax) throw new MalformedBytes('transactions are nested too deeply');
  const list = <Step>(read: (from: ByteReader) => Step): Step[] =>
    reader.list((from) => {
      steps.left -= 1;
      if (steps.left < 0) throw tooManySteps(steps.max);
      return read(from);
    });
  const readStep = (from: ByteReader): TxnStep => readTxnStep(from, depth, steps);
  return { type: 'txn', compare: list(readComparison), thenOps: list(readStep), elseOps: list(readStep) };
}

export function tooManySteps(max: number): CommandRejection {
  return new CommandRejection('KV_TOO_LARGE', `a transaction of more than ${max} steps`);
}

function readTxnStep(reader: ByteReader, depth: number, steps: StepCount): TxnStep {
  const type = COMMAND_CODES[reader.byte()];
  if (type === 'txn') return readTxn(reader, depth + 1, steps);
  if (type !== 'put' && type !== 'delete' && type !== 'range') throw new MalformedBytes('an operation is unknown');
  return readOp(reader, type);
}

function readOp(reader: ByteReader, type: TxnOp['type']): TxnOp {
  if (type === 'put') {
    const key = reader.latin1();
    const value = reader.data();
    const lease = reader.uint();
    const flags = reader.byte();
    if (flags > 7) throw new MalformedBytes('a flag is unknown');
    const put = { type, key, value, lease, returnPrevious: (flags & 1) !== 0 };
    if (flags < 2) return put;
    return Object.assign(
      put,
      (flags & 2) === 0 ? {} : { keepsValue: true },
      (flags & 4) === 0 ? {} : { keepsLease: true },
    );
  }
  const range = readRange(reader);
  if (type === 'delete') return { type, range, returnPrevious: readFlag(reader) };
  const limit = reader.uint();
  const revision = reader.uint();
  const flags = reader.byte();
  if (flags > 7) throw new MalformedBytes('a flag is unknown');
  const read = { type, range, limit, revision, keysOnly: (flags & 1) !== 0, countOnly: (flags & 2) !== 0 };
  return (flags & 4) === 0 ? read : Object.assign(read, { countsAll: true });
}

function readRange(reader: ByteReader): KeyRange {
  const from = reader.latin1();
  return { from, to: readFlag(reader) ? reader.latin1() : undefined };
}

function readComparison(reader: ByteReader): Comparison {
  const code = reader.byte();
  const target = TARGETS[code & ~RANGE_FLAG];
  if (target === undefined) throw new MalformedBytes('the target of a comparison is unknown');
  if (code < RANGE_FLAG) return readOperand(reader, target, reader.latin1());
  const range = readRange(reader);
  return { ...readOperand(reader, target, range.from), range };
}

function readOperand(reader: ByteReader, target: Comparison['target'], key: string): Comparison {
  if (target === 'exists') return { target, key, operand: readFlag(reader) };
  const operator = OPERATORS[reader.byte()];
  if (operator === undefined) throw new MalformedBytes('the operator of a comparison is unknown');
  if (target === 'value') return { target, key, operator, operand: reader.data() };
  return { target, key, operator, operand: reader.uint() };
}

function readFlag(reader: ByteReader): boolean {
  const value = reader.byte();
  if (value > 1) throw new MalformedBytes('a flag is neither 0 nor 1');
  return value === 1;
}

import { LIMITS } from '../../base/index.js';
import {
  type KvCommand,
  type KvRequest,
  LARGE_LEVEL,
  type TxnCommand,
  type TxnOp,
  type TxnStep,
} from '../protocol/command.js';
import { tooManySteps } from '../protocol/command-decoder.js';
import { textOfKey } from '../protocol/key-text.js';
import { contains, isSingleKey, type KeyRange, RESERVED_PREFIX } from '../protocol/key-value.js';
import { isOwnedLease } from '../protocol/lease-id.js';
import { CommandRejection } from '../protocol/rejection.js';
import { lowerBound } from './versions/sorted-map.js';

/** The limits of commands, which depend on the feature level. */
export interface CommandLimits {
  readonly valueBytesMax: number;
  /** For the comparisons of a transaction, and for each of its branches. */
  readonly opsMax: number;
  /** For all of them together, nested transactions included. */
  readonly stepsMax: number;
}

export function limitsAt(level: number): CommandLimits {
  return level < LARGE_LEVEL ? FIRST_LIMITS : LARGE_LIMITS;
}

const FIRST_LIMITS: CommandLimits = {
  valueBytesMax: LIMITS.kvValueBytesMax,
  opsMax: LIMITS.kvTxnOpsMax,
  stepsMax: LIMITS.kvTxnStepsMax,
};
const LARGE_LIMITS: CommandLimits = {
  valueBytesMax: LIMITS.kvLargeValueBytesMax,
  opsMax: LIMITS.kvLargeTxnStepsMax,
  stepsMax: LIMITS.kvLargeTxnStepsMax,
};

/**
 * Runs the checks that do not depend on the state: limits, reserved keys, and that a transaction writes no key twice.
 *
 * @throws CommandRejection `KV_INVALID`, `KV_TOO_LARGE`, `KV_RESERVED`
 */
export function checkRequest({ command, origin, session }: KvRequest, limits = FIRST_LIMITS): void {
  if (session !== undefined && (session.sequence < 1 || session.id < 1)) {
    throw new CommandRejection('KV_INVALID', 'session ids and sequence numbers begin with 1');
  }
  checkCommand(command, origin === 'cluster', limits);
}

function checkCommand(command: KvCommand, isCluster: boolean, limits: CommandLimits): void {
  switch (command.type) {
    case 'put':
    case 'delete':
    case 'range':
      checkOp(command, isCluster, limits);
      return;
    case 'txn':
      checkTxn(command, isCluster, limits);
      return;
    case 'openLease':
      if (!isOwnedLease(command.lease))
        throw new CommandRejection('KV_INVALID', `the lease ${command.lease} has no owner`);
      checkTtl(command.ttlMs);
      return;
    case 'grantLease':
      checkTtl(command.ttlMs);
      return;
    case 'createLease':
      if (command.lease < 1 || isOwnedLease(command.lease))
        throw new CommandRejection('KV_INVALID', `lease id ${command.lease} is out of range; allowed: 1 to 2^52 - 1`);
      checkTtl(command.ttlMs, LIMITS.kvCreatedLeaseTtlMsMax);
      return;
    default:
      return;
  }
}

function checkTtl(ttlMs: number, maxMs: number = LIMITS.kvLeaseTtlMsMax): void {
  if (ttlMs >= LIMITS.kvLeaseTtlMsMin && ttlMs <= maxMs) return;
  const range = `${LIMITS.kvLeaseTtlMsMin} to ${maxMs} ms`;
  throw new CommandRejection('KV_INVALID', `a lease of ${ttlMs} ms; ${range} are allowed`);
}

function checkOp(op: TxnOp, isCluster: boolean, limits: CommandLimits): void {
  if (op.type === 'put') {
    checkKey(op.key, isCluster);
    if (op.value.length > limits.valueBytesMax) {
      throw new CommandRejection(
        'KV_TOO_LARGE',
        `a value of ${op.value.length} bytes; at most ${limits.valueBytesMax} are allowed`,
      );
    }
  } else checkRange(op.range, isCluster);
}

function checkTxn(txn: TxnCommand, isCluster: boolean, limits: CommandLimits): void {
  if (stepsOf(txn) > limits.stepsMax) throw tooManySteps(limits.stepsMax);
  checkBranches(txn, isCluster, limits);
}

function stepsOf({ compare, thenOps, elseOps }: TxnCommand): number {
  let steps = compare.length + thenOps.length + elseOps.length;
  for (const ops of [thenOps, elseOps]) for (const op of ops) if (op.type === 'txn') steps += stepsOf(op);
  return steps;
}

/** Returns what the transaction may write, whichever branches it takes. */
function checkBranches({ compare, thenOps, elseOps }: TxnCommand, isCluster: boolean, limits: CommandLimits): Writes {
  for (const list of [compare, thenOps, elseOps]) {
    if (list.length > limits.opsMax) {
      throw new CommandRejection(
        'KV_TOO_LARGE',
        `${list.length} operations in a transaction; at most ${limits.opsMax} are allowed`,
      );
    }
  }
  for (const { key, range } of compare) {
    if (range === undefined) checkKey(key, isCluster);
    else checkRange(range, isCluster);
  }
  const [first, second] = [checkBranch(thenOps, isCluster, limits), checkBranch(elseOps, isCluster, limits)];
  // Only one branch is executed, so both may write the same key.
  return { puts: new Set([...first.puts, ...second.puts]), deleted: [...first.deleted, ...second.deleted] };
}

interface Writes {
  readonly puts: Set<string>;
  readonly deleted: KeyRange[];
}

/**
 * A revision has one change per key. All branches are checked, so that the answer does not depend on the state.
 *
 * @returns what the operations write
 */
function checkBranch(ops: readonly TxnStep[], isCluster: boolean, limits: CommandLimits): Writes {
  if (ops.length > LIMITS.kvTxnOpsMax) return checkLargeBranch(ops, isCluster, limits);
  const written: Writes = { puts: new Set(), deleted: [] };
  for (const op of ops) {
    if (op.type === 'txn') {
      const inner = checkBranches(op, isCluster, limits);
      for (const key of inner.puts) checkPut(written, key);
      for (const range of inner.deleted) checkDelete(written, range);
      for (const key of inner.puts) written.puts.add(key);
      written.deleted.push(...inner.deleted);
      continue;
    }
    checkOp(op, isCluster, limits);
    if (op.type === 'put') {
      checkPut(written, op.key);
      written.puts.add(op.key);
    } else if (op.type === 'delete') {
      checkDelete(written, op.range);
      written.deleted.push(op.range);
    }
  }
  return written;
}

/** Like {@link checkBranch}, but sorts the keys, because comparing thousands of puts with thousands of deletes would take seconds. */
function checkLargeBranch(ops: readonly TxnStep[], isCluster: boolean, limits: CommandLimits): Writes {
  const each = ops.map((op) => checkBranch([op], isCluster, limits));
  const puts = new Set<string>();
  for (const key of each.flatMap((writes) => [...writes.puts])) {
    if (puts.has(key)) throw writtenTwice(key);
    puts.add(key);
  }
  const sorted = [...puts].sort();
  for (const own of each) {
    for (const range of own.deleted) {
      // A nested transaction may put a key in one branch and delete it in the other.
      for (let at = lowerBound(sorted, range.from); at < sorted.length; at += 1) {
        const key = sorted[at] as string;
        if (!contains(range, key)) break;
        if (!own.puts.has(key)) throw writtenTwice(key);
      }
    }
  }
  return { puts, deleted: each.flatMap(({ deleted }) => deleted) };
}

function checkPut({ puts, deleted }: Writes, key: string): void {
  if (puts.has(key) || deleted.some((range) => contains(range, key))) throw writtenTwice(key);
}

function checkDelete({ puts }: Writes, range: KeyRange): void {
  for (const key of puts) if (contains(range, key)) throw writtenTwice(key);
}

function writtenTwice(key: string): CommandRejection {
  return new CommandRejection('KV_INVALID', `the transaction writes ${quoted(key)} twice`);
}

function checkKey(key: string, isCluster: boolean): void {
  if (key === '') throw new CommandRejection('KV_INVALID', 'the key is empty');
  checkKeySize(key);
  if (!isCluster && key.startsWith(RESERVED_PREFIX)) {
    throw new CommandRejection('KV_RESERVED', `the key ${quoted(key)} is reserved for the cluster`);
  }
}

function checkKeySize(key: string): void {
  if (key.length <= LIMITS.kvKeyBytesMax) return;
  throw new CommandRejection(
    'KV_TOO_LARGE',
    `a key of ${key.length} bytes; at most ${LIMITS.kvKeyBytesMax} are allowed`,
  );
}

/** A range may include reserved keys, which are hidden from users. Only naming a single reserved key is an error. */
function checkRange(range: KeyRange, isCluster: boolean): void {
  if (isSingleKey(range)) {
    checkKey(range.from, isCluster);
    return;
  }
  if (range.to !== undefined && range.to < range.from)
    throw new CommandRejection('KV_INVALID', 'the range ends before it begins');
}

function quoted(key: string): string {
  const text = textOfKey(key);
  return JSON.stringify(text.length > 64 ? `${text.slice(0, 64)}...` : text);
}

import { RpcError } from '../../base/index.js';
import type { Comparison, Operator, TxnCommand, TxnOp } from '../protocol/command.js';
import type { TxnOpReply, TxnReply } from '../protocol/reply.js';
import { bytesOfValue, entryOf, MetadataEntry, type MetadataValue } from './entry.js';
import { type KeySelector, keyOf, keyRangeOf } from './keys.js';
import { limitOf, OPERATION_OPTIONS, TRANSACTION_OPTIONS } from './options.js';

/**
 * A condition on one key; `is` is `=` by default. For a missing key, all numeric fields are 0 and value comparisons
 * fail.
 */
export type TxnCondition =
  | { readonly key: string; readonly exists: boolean }
  | { readonly key: string; readonly value: MetadataValue; readonly is?: Operator | undefined }
  | { readonly key: string; readonly version: number; readonly is?: Operator | undefined }
  | { readonly key: string; readonly createRevision: number; readonly is?: Operator | undefined }
  | { readonly key: string; readonly modRevision: number; readonly is?: Operator | undefined }
  | { readonly key: string; readonly lease: number; readonly is?: Operator | undefined };

export type TxnOperation =
  | {
      readonly put: string;
      readonly value: MetadataValue;
      /** A lease, or its id. */
      readonly lease?: number | { readonly id: number } | undefined;
      /** Returns the previous entry. */
      readonly returnPrevious?: boolean | undefined;
      /** The key, which must exist, keeps its lease, even that of another identity. It is etcd's `ignore_lease`. @internal */
      readonly keepsLease?: boolean | undefined;
    }
  | { readonly delete: KeySelector; readonly returnPrevious?: boolean | undefined }
  | {
      readonly get: KeySelector;
      /** Maximum number of entries. Default: all. */
      readonly limit?: number | undefined;
      readonly keysOnly?: boolean | undefined;
      readonly countOnly?: boolean | undefined;
    };

/** Executes `do` if all conditions of `if` hold, otherwise `else`: atomically, under one revision. */
export interface Transaction {
  readonly if?: readonly TxnCondition[] | undefined;
  readonly do?: readonly TxnOperation[] | undefined;
  readonly else?: readonly TxnOperation[] | undefined;
}

/** The result of one operation of a transaction. */
export type TxnOperationResult =
  | { readonly type: 'put'; readonly previous: MetadataEntry | undefined }
  | { readonly type: 'delete'; readonly deleted: number; readonly previous: readonly MetadataEntry[] }
  | { readonly type: 'get'; readonly items: readonly MetadataEntry[]; readonly count: number; readonly more: boolean };

export interface TransactionResult {
  /** Whether all conditions held. */
  readonly succeeded: boolean;
  /** The store's revision after the transaction: that of its changes, if it made any. */
  readonly revision: number;
  /** One result for each operation of the branch that was executed, in the same order. */
  readonly results: readonly TxnOperationResult[];
}

/** @throws RpcError `KV_INVALID` */
export function txnCommandOf(transaction: Transaction): TxnCommand {
  for (const [name, meant] of FOREIGN_NAMES) {
    if (transaction[meant] === undefined && Array.isArray((transaction as Record<string, unknown>)[name])) {
      throw RpcError.of('KV_INVALID', `a transaction has no "${name}"; did you mean "${meant}"?`);
    }
  }
  TRANSACTION_OPTIONS.read({ ...transaction });
  return {
    type: 'txn',
    compare: (transaction.if ?? []).map(comparisonOf),
    thenOps: (transaction.do ?? []).map(opOf),
    elseOps: (transaction.else ?? []).map(opOf),
  };
}

export function transactionResultOf({ succeeded, replies }: TxnReply, revision: number): TransactionResult {
  return { succeeded, revision, results: replies.map(resultOf) };
}

/** @throws RpcError `KV_INVALID` */
export function leaseIdOf(lease: number | { readonly id: number } | undefined): number {
  return typeof lease === 'object' ? lease.id : (lease ?? 0);
}

function comparisonOf(condition: TxnCondition): Comparison {
  const key = keyOf(condition.key);
  const target = onlyOneOf(condition, TARGETS, `the condition on ${JSON.stringify(key)}`);
  const { [target]: operand, is: operator = '=' } = condition as Record<string, unknown>;
  const allowed: readonly unknown[] = target === 'exists' ? ['='] : OPERATORS;
  if (!allowed.includes(operator))
    throw RpcError.of('KV_INVALID', `"is" for "${target}" must be one of ${allowed.join(' ')}, not ${operator}`);
  if (target === 'exists') return { target, key, operand: operand as boolean };
  return {
    target,
    key,
    operator,
    operand: target === 'value' ? bytesOfValue(operand as MetadataValue) : operand,
  } as Comparison;
}

/** Returns the one of `names` that is set. A second one would be ignored. */
function onlyOneOf<Name extends string>(fields: object, names: readonly Name[], what: string): Name {
  const [name, other] = names.filter((each) => (fields as Record<Name, unknown>)[each] !== undefined);
  if (name !== undefined && other === undefined) return name;
  throw RpcError.of('KV_INVALID', `${what} needs exactly one of ${names.join(', ')}`);
}

function opOf(given: TxnOperation): TxnOp {
  const kind = onlyOneOf(given ?? {}, ['put', 'delete', 'get'], 'an operation');
  const operation = OPERATION_OPTIONS[kind].read(given);
  if ('put' in operation) {
    const { put, value, lease, returnPrevious = false, keepsLease } = operation;
    const op = {
      type: 'put',
      key: keyOf(put),
      value: bytesOfValue(value),
      lease: leaseIdOf(lease),
      returnPrevious,
    } as const;
    return keepsLease === true ? { ...op, keepsLease } : op;
  }
  if ('delete' in operation) {
    return { type: 'delete', range: keyRangeOf(operation.delete), returnPrevious: operation.returnPrevious ?? false };
  }
  const { get, limit, keysOnly = false, countOnly = false } = operation;
  return { type: 'range', range: keyRangeOf(get), limit: limitOf(limit), revision: 0, keysOnly, countOnly };
}

function resultOf(reply: TxnOpReply | TxnReply): TxnOperationResult {
  switch (reply.type) {
    case 'txn':
      throw RpcError.of('MESSAGE_UNDECODABLE', 'a reply to a nested transaction that the request did not contain', {
        maybeExecuted: true,
      });
    case 'put':
      return { type: 'put', previous: entryOf(reply.previous) };
    case 'delete':
      return {
        type: 'delete',
        deleted: reply.deleted,
        previous: reply.previous.map((item) => new MetadataEntry(item)),
      };
    default: {
      const { items, count, more } = reply;
      return { type: 'get', items: items.map((item) => new MetadataEntry(item)), count, more };
    }
  }
}

/** The names that etcd clients use for the parts of a transaction. Ignoring one would skip conditions or writes. */
const FOREIGN_NAMES = [
  ['compare', 'if'],
  ['when', 'if'],
  ['then', 'do'],
  ['success', 'do'],
  ['failure', 'else'],
] as const;

const TARGETS = ['exists', 'value', 'version', 'createRevision', 'modRevision', 'lease'] as const;
const OPERATORS: readonly Operator[] = ['=', '!=', '<', '>'];

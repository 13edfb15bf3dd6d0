import { assert, LIMITS } from '../../base/index.js';
import {
  type Comparison,
  type DeleteOp,
  isRead,
  type KvCommand,
  type KvRequest,
  LARGE_LEVEL,
  type Operator,
  type PutOp,
  type RangeOp,
  type ReadCommand,
  type TxnCommand,
  type TxnOp,
} from '../protocol/command.js';
import { type KeyRange, type KeyValue, withoutReserved } from '../protocol/key-value.js';
import { CommandRejection, TooManyKeys } from '../protocol/rejection.js';
import type {
  DeleteReply,
  KvAnswer,
  LeaseReply,
  PutReply,
  RangeReply,
  TxnOpReply,
  TxnReply,
} from '../protocol/reply.js';
import type { Lease } from './lease-table.js';
import type { KvState } from './state.js';
import type { VersionStore } from './versions/version-store.js';
import { BUDGET_LEVEL, SKIPPED_PER_STEP, VisitBudget } from './versions/visit-budget.js';

/**
 * Executes a validated command; the caller commits the revision. It is atomic: all checks precede the first change.
 *
 * @param level the feature level of the cluster
 * @throws CommandRejection; from `LARGE_LEVEL` on, `TooManyKeys` means that the command needs `executeInSteps`
 */
export function execute(state: KvState, { command, origin }: KvRequest, level: number): KvAnswer {
  const isUser = origin === 'user';
  const hasBudget = isUser && level >= BUDGET_LEVEL;
  const leaseKeysMax = level < LARGE_LEVEL ? LIMITS.kvDeletedKeysMax : Number.POSITIVE_INFINITY;
  switch (command.type) {
    case 'put':
      // Fast path for single puts, which are nearly all commands. It avoids allocating the list for `checkOps`.
      if (command.keepsValue === true || command.keepsLease === true) checkOps(state, [command], isUser, leaseKeysMax);
      else {
        if (command.lease !== 0) checkLease(state, command.lease, 1, isUser, leaseKeysMax);
        state.checkCapacity(command.key.length + command.value.length, isUser);
      }
      return runPut(state, command);
    case 'delete':
    case 'range':
      if (hasBudget && (command.type === 'range' || level >= LARGE_LEVEL)) budgetAt(state, level).spendOn([command]);
      checkOps(state, [command], isUser, leaseKeysMax);
      return runOp(state, command, isUser);
    case 'txn':
      return runTxn(state, command, isUser, leaseKeysMax, hasBudget ? budgetAt(state, level) : undefined);
    case 'compact':
      return compact(state, command.revision);
    default:
      return runLeaseCommand(state, command, isUser);
  }
}

function budgetAt({ store }: KvState, level: number): VisitBudget {
  return new VisitBudget(store, level < LARGE_LEVEL ? undefined : SKIPPED_PER_STEP);
}

/** Reads a range without a log entry. @throws CommandRejection `KV_COMPACTED`, `KV_REVISION_FUTURE` */
export function readRange(state: KvState, op: RangeOp, isUser: boolean, countedMax?: number): RangeReply {
  checkRevision(state.store, op.revision);
  return state.store.range({ ...op, range: visibleRange(op.range, isUser) }, countedMax);
}

/** Executes a user's read-only command, which needs no log entry. @throws CommandRejection as {@link execute} */
export function read(state: KvState, command: ReadCommand): KvAnswer {
  assert(isRead(command), 'a command without writes');
  return execute(state, { command, origin: 'user', session: undefined }, BUDGET_LEVEL);
}

function runTxn(
  state: KvState,
  txn: TxnCommand,
  isUser: boolean,
  leaseKeysMax: number,
  budget: VisitBudget | undefined,
): TxnReply {
  const chosen = choose(state, txn, { left: LIMITS.kvDeletedKeysMax, budget }, isUser);
  const ops = opsOf(chosen);
  budget?.spendOn(ops);
  const addedBytes = checkOps(state, ops, isUser, leaseKeysMax);
  if (budget !== undefined) checkWritten(addedBytes);
  // Each read alone may fill a whole reply, but all of them have to fit into one.
  return runSteps(state, chosen, { left: LIMITS.kvReplyBytesMax }, isUser);
}

/** Only puts that keep their values can write more than the size of the command. @throws CommandRejection `KV_TOO_LARGE` */
export function checkWritten(addedBytes: number): void {
  if (addedBytes <= LIMITS.kvCommandBytesMax) return;
  throw new CommandRejection('KV_TOO_LARGE', `a transaction that writes ${addedBytes} bytes; split it up`);
}

/** A transaction whose branches have been chosen. */
export interface ChosenTxn {
  readonly succeeded: boolean;
  readonly steps: readonly (TxnOp | ChosenTxn)[];
}

/** How many more keys the comparisons of a transaction may look at. */
interface ComparedKeys {
  left: number;
  readonly budget: VisitBudget | undefined;
}

/** Decides which branches are executed. All comparisons see the state before the transaction. */
function choose(state: KvState, txn: TxnCommand, keys: ComparedKeys, isUser: boolean): ChosenTxn {
  const succeeded = txn.compare.every((comparison) => isTrue(state, comparison, keys, isUser));
  const steps = succeeded ? txn.thenOps : txn.elseOps;
  return { succeeded, steps: steps.map((step) => (step.type === 'txn' ? choose(state, step, keys, isUser) : step)) };
}

function isTrue({ store }: KvState, comparison: Comparison, keys: ComparedKeys, isUser: boolean): boolean {
  const { key, range } = comparison;
  if (range === undefined) return holds(store.get(key), comparison);
  keys.budget?.spend(range, keys.left + 1);
  const names = store.keyNames(visibleRange(range, isUser), keys.left);
  keys.left -= names.length;
  if (keys.left < 0) throw tooManyKeys('a comparison of');
  return names.length === 0 ? holds(undefined, comparison) : names.every((name) => holds(store.get(name), comparison));
}

export function opsOf({ steps }: ChosenTxn): readonly TxnOp[] {
  return steps.flatMap((step) => ('steps' in step ? opsOf(step) : step));
}

function runSteps(
  state: KvState,
  { succeeded, steps }: ChosenTxn,
  replyBudget: { left: number },
  isUser: boolean,
): TxnReply {
  const replies = steps.map((step) => {
    if ('steps' in step) return runSteps(state, step, replyBudget, isUser);
    const reply = replyBudget.left > 0 || step.type !== 'range' ? runOp(state, step, isUser) : REPLY_FULL;
    replyBudget.left -= bytesOf(reply);
    return reply;
  });
  return { type: 'txn', succeeded, replies };
}

/**
 * Returns the bytes that the operations add to the store.
 *
 * @throws CommandRejection `KV_LEASE_UNKNOWN`, `KV_KEY_UNKNOWN`, `KV_FULL`, `KV_TOO_LARGE`, `KV_COMPACTED`, `KV_REVISION_FUTURE`
 */
export function checkOps(state: KvState, ops: readonly TxnOp[], isUser: boolean, leaseKeysMax: number): number {
  let added = 0;
  let deleted = 0;
  let leased: Map<number, number> | undefined;
  const isNew = ops.some(isNewOp);
  for (const op of ops) {
    if (op.type === 'put') {
      // Only the first error is reported. For operations of command level 1, a missing lease is reported last,
      // so that stored entries replay with the same result.
      if (isNew && op.lease !== 0) state.leases.find(op.lease, isUser);
      added += op.key.length + op.value.length + keptBytes(state, op);
      if (op.lease !== 0 && op.keepsLease !== true) leased = countLease(leased, op.lease);
    } else if (op.type === 'delete') {
      deleted += state.store.keyNames(visibleRange(op.range, isUser), LIMITS.kvDeletedKeysMax - deleted).length;
      if (deleted > LIMITS.kvDeletedKeysMax) throw tooManyKeys('a delete of');
    } else checkRevision(state.store, op.revision);
  }
  for (const [lease, keys] of leased ?? []) checkLease(state, lease, keys, isUser, leaseKeysMax);
  if (added > 0) state.checkCapacity(added, isUser);
  return added;
}

/** Whether the operation requires command level 3. */
function isNewOp(op: TxnOp): boolean {
  if (op.type === 'put') return op.keepsValue === true || op.keepsLease === true;
  return op.type === 'range' && op.countsAll === true;
}

/** The bytes of the value that a put keeps. @throws CommandRejection `KV_KEY_UNKNOWN` */
function keptBytes({ store }: KvState, { key, keepsValue, keepsLease }: PutOp): number {
  if (keepsValue !== true && keepsLease !== true) return 0;
  const before = store.get(key);
  if (before === undefined) throw new CommandRejection('KV_KEY_UNKNOWN', 'the key whose value or lease is to be kept');
  return keepsValue === true ? before.value.length : 0;
}

/** Counts one more key for a lease. Most puts have no lease, so the map is only created with the first count. */
function countLease(leased: Map<number, number> | undefined, lease: number): Map<number, number> {
  const counts = leased ?? new Map<number, number>();
  return counts.set(lease, (counts.get(lease) ?? 0) + 1);
}

/** Below `LARGE_LEVEL` the end of a lease deletes all its keys in one step, so their number is limited. */
function checkLease(state: KvState, lease: number, keys: number, isUser: boolean, keysMax: number): void {
  state.leases.find(lease, isUser);
  if (state.leases.keyCount(lease) + keys > keysMax) throw tooManyKeys('a lease with');
}

function tooManyKeys(what: string): CommandRejection {
  return new TooManyKeys(`${what} more than ${LIMITS.kvDeletedKeysMax} keys; split it up`);
}

function runOp(state: KvState, op: TxnOp, isUser: boolean): TxnOpReply {
  switch (op.type) {
    case 'put':
      return runPut(state, op);
    case 'delete':
      return runDelete(state, op, isUser);
    default:
      return state.store.range({ ...op, range: visibleRange(op.range, isUser) });
  }
}

export function runPut(state: KvState, put: PutOp): PutReply {
  const { key, value, lease, returnPrevious, keepsValue = false, keepsLease = false } = put;
  const before = returnPrevious || keepsValue || keepsLease ? state.store.get(key) : undefined;
  state.put(key, keepsValue ? (before?.value ?? value) : value, keepsLease ? (before?.lease ?? 0) : lease);
  return { type: 'put', previous: returnPrevious ? before : undefined };
}

function runDelete(state: KvState, { range, returnPrevious }: DeleteOp, isUser: boolean): DeleteReply {
  const keys = state.store.keyNames(visibleRange(range, isUser), LIMITS.kvDeletedKeysMax);
  const previous: KeyValue[] = [];
  let replyBudget = LIMITS.kvReplyBytesMax;
  for (const key of keys) {
    const item = state.store.get(key);
    replyBudget -= (item?.value.length ?? 0) + key.length * 3;
    if (returnPrevious && item !== undefined && replyBudget >= 0) previous.push(item);
    state.remove(key);
  }
  return { type: 'delete', deleted: keys.length, previous };
}

function runLeaseCommand(
  state: KvState,
  command: Exclude<KvCommand, TxnOp | TxnCommand | { type: 'compact' }>,
  isUser: boolean,
): KvAnswer {
  const { leases } = state;
  switch (command.type) {
    case 'grantLease':
      leases.advance(command.nowMs);
      return describe(state, leases.grant(command.ttlMs, !isUser), false);
    case 'createLease':
      leases.advance(command.nowMs);
      return describe(state, leases.createAs(command.lease, command.ttlMs), false);
    case 'openLease':
      leases.advance(command.nowMs);
      return describe(state, leases.open(command.lease, command.ttlMs), false);
    case 'keepAlive':
      leases.advance(command.nowMs);
      return describe(state, leases.keepAlive(command.lease, isUser), false);
    case 'timeToLive':
      return describe(state, leases.find(command.lease, isUser), command.withKeys);
    case 'revokeLease':
      checkLease(state, command.lease, 0, isUser, LIMITS.kvDeletedKeysMax);
      return { type: 'revoked', keys: state.endLease(command.lease) };
    default:
      leases.advance(command.nowMs);
      return expire(state);
  }
}

/**
 * Ends expired leases, all under one revision, up to a total of `kvDeletedKeysMax` keys. Only from `LARGE_LEVEL` on can
 * a single lease have more.
 */
function expire(state: KvState): KvAnswer {
  const ended: number[] = [];
  let keys = 0;
  for (let lease = state.leases.firstExpired(); lease !== undefined; lease = state.leases.firstExpired()) {
    keys += Math.max(1, state.leases.keyCount(lease.id));
    if (ended.length > 0 && keys > LIMITS.kvDeletedKeysMax) return { type: 'expired', leases: ended, more: true };
    if (keys > LIMITS.kvDeletedKeysMax) throw tooManyKeys('a lease with');
    state.endLease(lease.id);
    ended.push(lease.id);
  }
  return { type: 'expired', leases: ended, more: false };
}

/** A compaction below `LARGE_LEVEL`. */
function compact({ store }: KvState, revision: number): KvAnswer {
  markCompacted(store, revision);
  store.reclaimSome(RECLAIMED_PER_COMPACTION);
  return { type: 'compacted', more: store.reclaimedRevision < store.compactRevision };
}

/** @throws CommandRejection `KV_REVISION_FUTURE`, `KV_COMPACTED` */
export function markCompacted(store: VersionStore, revision: number): void {
  if (revision < store.compactRevision) {
    throw new CommandRejection(
      'KV_COMPACTED',
      `the history before revision ${store.compactRevision} is already compacted`,
    );
  }
  checkRevision(store, revision);
  store.compact(revision);
}

function describe({ leases }: KvState, { id, ttlMs, expiresAtMs }: Lease, withKeys: boolean): LeaseReply {
  const remainingMs = Math.max(0, expiresAtMs - leases.clockMs);
  return { type: 'lease', lease: id, ttlMs, remainingMs, keys: withKeys ? leases.committedKeysOf(id) : [] };
}

export function visibleRange(range: KeyRange, isUser: boolean): KeyRange {
  return isUser ? withoutReserved(range) : range;
}

export function bytesOf(reply: TxnOpReply): number {
  if (reply.type === 'put') return reply.previous?.value.length ?? 0;
  const items = reply.type === 'range' ? reply.items : reply.previous;
  return items.reduce((sum, item) => sum + item.value.length + item.key.length * 3, 0);
}

/** Whether a comparison holds for the current state of its key. */
export function holds(item: KeyValue | undefined, comparison: Comparison): boolean {
  switch (comparison.target) {
    case 'exists':
      return (item !== undefined) === comparison.operand;
    case 'value':
      return item !== undefined && decide(Buffer.compare(item.value, comparison.operand), comparison.operator);
    default:
      return decide((item?.[comparison.target] ?? 0) - comparison.operand, comparison.operator);
  }
}

function decide(difference: number, operator: Operator): boolean {
  switch (operator) {
    case '=':
      return difference === 0;
    case '!=':
      return difference !== 0;
    case '<':
      return difference < 0;
    default:
      return difference > 0;
  }
}

/** @throws CommandRejection `KV_COMPACTED`, `KV_REVISION_FUTURE` when `revision` cannot be read; 0 means the latest */
function checkRevision({ revision: last, compactRevision }: VersionStore, revision: number): void {
  if (revision > last) {
    throw new CommandRejection(
      'KV_REVISION_FUTURE',
      `revision ${revision} does not exist yet; the last one is ${last}`,
    );
  }
  if (revision > 0 && revision < compactRevision) {
    throw new CommandRejection(
      'KV_COMPACTED',
      `revision ${revision} is compacted; the oldest one that can be read is ${compactRevision}`,
    );
  }
}

/** Number of changes whose memory one `compact` command reclaims. That takes about 10 ms. */
export const RECLAIMED_PER_COMPACTION = 2_000;

/** Answers a read that no longer fits into the transaction's reply: without items, but with `more`. */
export const REPLY_FULL: RangeReply = { type: 'range', items: [], count: 0, more: true };

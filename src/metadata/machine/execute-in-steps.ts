import { assert, LIMITS } from '../../base/index.js';
import type { Comparison, DeleteOp, KvRequest, RangeOp, TxnCommand, TxnOp } from '../protocol/command.js';
import { type KeyRange, type KeyValue, singleKey } from '../protocol/key-value.js';
import type { DeleteReply, KvAnswer, RangeReply, TxnOpReply, TxnReply } from '../protocol/reply.js';
import {
  bytesOf,
  type ChosenTxn,
  checkOps,
  checkWritten,
  holds,
  markCompacted,
  opsOf,
  RECLAIMED_PER_COMPACTION,
  REPLY_FULL,
  runPut,
  visibleRange,
} from './execute.js';
import type { KvState } from './state.js';
import { KEYS_PER_STEP, type Steps } from './versions/steps.js';
import { ITEM_BYTES } from './versions/version-store.js';
import { tooManyVisits } from './versions/visit-budget.js';

/**
 * Executes a compaction, or a command that `execute` has rejected with `TooManyKeys`, incrementally (from `LARGE_LEVEL`
 * on). As in `execute`, all checks precede the first change, and the caller commits the revision. Between steps the
 * state may be read (see `VersionStore.isPaused`), but not modified.
 *
 * @throws CommandRejection
 */
export function* executeInSteps(state: KvState, { command, origin }: KvRequest): Steps<KvAnswer> {
  const { store, leases } = state;
  switch (command.type) {
    case 'compact':
      markCompacted(store, command.revision);
      yield* store.reclaimInSteps(RECLAIMED_PER_COMPACTION);
      return { type: 'compacted', more: store.reclaimedRevision < store.compactRevision - 1 };
    case 'revokeLease':
      return { type: 'revoked', keys: yield* state.endLeaseInSteps(command.lease) };
    case 'expireLeases': {
      const lease = leases.firstExpired();
      assert(lease !== undefined, 'an expired lease with many keys');
      yield* state.endLeaseInSteps(lease.id);
      return { type: 'expired', leases: [lease.id], more: leases.firstExpired() !== undefined };
    }
    case 'txn':
      return yield* new LargeTxn(state, origin === 'user').run(command);
    default: {
      assert(command.type === 'delete' || command.type === 'range', 'a command with a range');
      const txn = { type: 'txn', compare: [], thenOps: [command], elseOps: [] } as const;
      return (yield* new LargeTxn(state, origin === 'user').run(txn)).replies[0] as TxnOpReply;
    }
  }
}

/**
 * A transaction whose ranges may have any number of keys. Later commands wait for it, so its work is bounded by the
 * size of the store: it may visit its largest range {@link VISITS_MAX} times, plus `kvVisitedKeysMax` keys.
 */
class LargeTxn {
  private readonly state: KvState;
  private readonly isUser: boolean;
  /** Keys that were visited since the last pause. */
  private visitedSincePause = 0;
  private charged = 0;
  private largest = 0;
  /** Bytes that are left in the reply. */
  private replyBudget: number = LIMITS.kvReplyBytesMax;

  constructor(state: KvState, isUser: boolean) {
    this.state = state;
    this.isUser = isUser;
  }

  *run(txn: TxnCommand): Steps<TxnReply> {
    const { state } = this;
    const chosen = yield* this.choose(txn);
    const ops = opsOf(chosen);
    const withoutDeletes = ops.filter(({ type }) => type !== 'delete');
    checkWritten(checkOps(state, withoutDeletes, this.isUser, Number.POSITIVE_INFINITY));
    for (const op of ops) {
      if (op.type !== 'put') this.charge(yield* this.visit(op.range, op.type === 'range' ? op.revision : 0, ignore));
    }
    const reply = yield* this.runBranch(chosen);
    yield* state.store.sortChanges();
    return reply;
  }

  private *choose(txn: TxnCommand): Steps<ChosenTxn> {
    let succeeded = true;
    for (const comparison of txn.compare) succeeded &&= yield* this.isTrue(comparison);
    const steps: (TxnOp | ChosenTxn)[] = [];
    for (const step of succeeded ? txn.thenOps : txn.elseOps) {
      steps.push(step.type === 'txn' ? yield* this.choose(step) : step);
    }
    return { succeeded, steps };
  }

  private *isTrue(comparison: Comparison): Steps<boolean> {
    const { store } = this.state;
    let holdsForAll: boolean | undefined;
    const compare = (version: number): void => {
      if (holdsForAll !== false) holdsForAll = holds(store.itemOf(version), comparison);
    };
    this.charge(yield* this.visit(comparison.range ?? singleKey(comparison.key), 0, compare));
    return holdsForAll ?? holds(undefined, comparison);
  }

  private *runBranch({ succeeded, steps }: ChosenTxn): Steps<TxnReply> {
    const replies: (TxnOpReply | TxnReply)[] = [];
    for (const step of steps) {
      const reply = 'steps' in step ? yield* this.runBranch(step) : yield* this.runOp(step);
      if (reply.type !== 'txn') this.replyBudget -= bytesOf(reply);
      replies.push(reply);
    }
    return { type: 'txn', succeeded, replies };
  }

  private *runOp(op: TxnOp): Steps<TxnOpReply> {
    if (op.type === 'put') return runPut(this.state, op);
    if (op.type === 'delete') return yield* this.runDelete(op);
    return this.replyBudget > 0 ? yield* this.runRange(op) : REPLY_FULL;
  }

  private *runDelete({ range, returnPrevious }: DeleteOp): Steps<DeleteReply> {
    const { state } = this;
    const previous: KeyValue[] = [];
    let deleted = 0;
    let replyBudget = returnPrevious ? this.replyBudget : -1;
    yield* this.visit(range, 0, (version) => {
      const item = replyBudget < 0 ? undefined : state.store.itemOf(version);
      if (item !== undefined) replyBudget -= ITEM_BYTES + item.key.length * 3 + item.value.length;
      if (item !== undefined && replyBudget >= 0) previous.push(item);
      state.remove(state.store.nameOf(version));
      deleted += 1;
    });
    return { type: 'delete', deleted, previous };
  }

  private *runRange(op: RangeOp): Steps<RangeReply> {
    const { store } = this.state;
    let count = 0;
    let first: string | undefined;
    yield* this.visit(op.range, op.revision, (version) => {
      first ??= store.nameOf(version);
      count += 1;
    });
    if (op.countOnly || first === undefined) return { type: 'range', items: [], count, more: false };
    const reply = store.range({ ...op, range: { from: first, to: op.range.to }, countsAll: false });
    return op.countsAll === true ? { ...reply, count } : reply;
  }

  /** Returns the number of keys and old versions that were visited. */
  private *visit(range: KeyRange, revision: number, visit: (version: number) => void): Steps<number> {
    let all = 0;
    for (let left: KeyRange | undefined = visibleRange(range, this.isUser); left !== undefined;) {
      const { visited, rest } = this.state.store.visitSome(left, revision, visit);
      left = rest;
      all += visited;
      this.visitedSincePause += visited;
      if (this.visitedSincePause < KEYS_PER_STEP) continue;
      this.visitedSincePause = 0;
      yield;
    }
    return all;
  }

  /** @throws CommandRejection `KV_TOO_LARGE` */
  private charge(visited: number): void {
    this.charged += visited;
    this.largest = Math.max(this.largest, visited);
    if (this.charged > VISITS_MAX * this.largest + LIMITS.kvVisitedKeysMax) throw tooManyVisits();
  }
}

function ignore(): void {
  // Only the number of visits matters.
}

/** Enough to compare, read, delete and count the same range. */
const VISITS_MAX = 4;

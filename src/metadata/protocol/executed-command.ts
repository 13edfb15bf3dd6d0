import { reachedParts } from '../../base/index.js';
import type { DeleteOp, KvCommand, RangeOp, TxnOp, TxnStep } from './command.js';
import { contains, type KeyRange, type KeyValue, overlap, singleKey } from './key-value.js';
import type { KvAnswer, TxnOpReply, TxnReply } from './reply.js';

/**
 * A user's command that has been executed. It says where the history has the results that did not fit into the reply: in the
 * state before the command, or in the state after it.
 */
export class ExecutedCommand {
  /** The revisions before and after the command, which are equal if it has changed nothing. */
  readonly before: number;
  readonly after: number;
  /** The operations of the branches that were taken, in order. */
  readonly ops: readonly TxnOp[];

  constructor(command: TxnStep, answer: TxnOpReply | TxnReply, revision: number) {
    this.ops = executedOps(command, answer);
    this.before = isChange(answer) ? revision - 1 : revision;
    this.after = revision;
  }

  /** `undefined` if the range was written both before and after the read, so that no revision has what it has seen. */
  revisionSeenBy(op: RangeOp): number | undefined {
    const at = this.ops.indexOf(op);
    const writesRange = (other: TxnOp): boolean =>
      other.type !== 'range' && overlap(op.range, other.type === 'put' ? singleKey(other.key) : other.range);
    if (this.before === this.after || !this.ops.slice(0, at).some(writesRange)) return this.before;
    return this.ops.slice(at).some(writesRange) ? undefined : this.after;
  }

  /** Of the items that the range of `op` had before the command, those that no earlier operation has deleted. */
  deletedBy(op: DeleteOp, items: readonly KeyValue[]): KeyValue[] {
    const deletedRanges = (other: TxnOp): readonly KeyRange[] =>
      other.type === 'delete' ? reachedParts(other.range) : [];
    const earlier = this.ops.slice(0, this.ops.indexOf(op)).flatMap(deletedRanges);
    return items.filter(({ key }) => !earlier.some((range) => contains(range, key)));
  }
}

export function isChange(reply: TxnOpReply | TxnReply): boolean {
  if (reply.type === 'txn') return reply.replies.some(isChange);
  return reply.type === 'put' || (reply.type === 'delete' && reply.deleted > 0);
}

/** Whether the caller of a command has to read some of its results from the history. */
export function omitsResults(command: KvCommand, answer: KvAnswer): boolean {
  if (command.type === 'delete' && answer.type === 'delete')
    return command.returnPrevious && answer.previous.length < answer.deleted;
  if (command.type === 'range' && answer.type === 'range')
    return answer.more && (command.limit === 0 || answer.items.length < command.limit);
  if (command.type !== 'txn' || answer.type !== 'txn') return false;
  const steps = answer.succeeded ? command.thenOps : command.elseOps;
  return answer.replies.some((reply, at) => omitsResults(steps[at] as TxnStep, reply));
}

/** Whether keys were deleted on a condition for a range. If they are fewer than its caller has read, the history tells which. */
export function deletesComparedRange(command: KvCommand, answer: KvAnswer): boolean {
  if (command.type !== 'txn' || answer.type !== 'txn' || command.compare.every(({ range }) => range === undefined))
    return false;
  return isChange(answer) && executedOps(command, answer).every(({ type }) => type === 'delete');
}

function executedOps(step: TxnStep, reply: TxnOpReply | TxnReply): readonly TxnOp[] {
  if (step.type !== 'txn') return [step];
  const { succeeded, replies } = reply as TxnReply;
  return (succeeded ? step.thenOps : step.elseOps).flatMap((each, at) => executedOps(each, replies[at] as TxnReply));
}

import { RpcError } from '../../base/index.js';
import type { DeleteOp, RangeOp, TxnCommand, TxnStep } from '../protocol/command.js';
import { ExecutedCommand, omitsResults } from '../protocol/executed-command.js';
import type { KeyRange, KeyValue } from '../protocol/key-value.js';
import type { DeleteReply, RangeReply, TxnOpReply, TxnReply } from '../protocol/reply.js';
import type { ReplyTo } from './requests/command-reply.js';

type StepReply = TxnOpReply | TxnReply;

/** Reads earlier states of the store. */
export interface HistoryReader {
  range(op: RangeOp): Promise<Pick<RangeReply, 'items' | 'more'>>;
  count(range: KeyRange, revision: number): Promise<number>;
  pages(range: KeyRange, revision: number): AsyncIterable<{ readonly items: readonly KeyValue[] }>;
}

/** Reads the results of a write that did not fit into its reply from the history, which the leader keeps for a while. */
export class OmittedResults {
  private readonly history: HistoryReader;

  constructor(history: HistoryReader) {
    this.history = history;
  }

  /** Returns the answer with all previous entries, and with all that its reads have selected. */
  async complete<Command extends DeleteOp | TxnCommand>(
    command: Command,
    { answer, revision }: ReplyTo<Command>,
  ): Promise<ReplyTo<Command>> {
    const executed = new ExecutedCommand(command, answer, revision);
    try {
      return { answer: await this.completeStep(executed, command, answer), revision } as ReplyTo<Command>;
    } catch (thrown) {
      if (executed.before === executed.after) throw thrown;
      const cause = RpcError.from(thrown);
      const message = `the write was executed, but its results could not be read: ${cause.message}`;
      throw RpcError.of('KV_REPLY_FORGOTTEN', message, { cause, details: { revision } });
    }
  }

  private async completeStep(executed: ExecutedCommand, step: TxnStep, reply: StepReply): Promise<StepReply> {
    if (!omitsResults(step, reply)) return reply;
    if (reply.type === 'delete') return await this.deletion(executed, step as DeleteOp, reply);
    if (reply.type !== 'txn' || step.type !== 'txn') return await this.read(executed, step as RangeOp);
    const replies: StepReply[] = [];
    for (const [at, each] of (reply.succeeded ? step.thenOps : step.elseOps).entries())
      replies.push(await this.completeStep(executed, each, reply.replies[at] as StepReply));
    return { ...reply, replies };
  }

  private async deletion(executed: ExecutedCommand, op: DeleteOp, reply: DeleteReply): Promise<DeleteReply> {
    const previous = [...reply.previous];
    const last = previous.at(-1);
    const rest = last === undefined ? op.range : { from: `${last.key}\u0000`, to: op.range.to };
    for await (const { items } of this.history.pages(rest, executed.before))
      previous.push(...executed.deletedBy(op, items));
    if (previous.length === reply.deleted) return { ...reply, previous };
    throw RpcError.of('KV_COMPACTED', `the history has ${previous.length} of the ${reply.deleted} deleted entries`);
  }

  private async read(executed: ExecutedCommand, op: RangeOp): Promise<RangeReply> {
    const revision = executed.revisionSeenBy(op);
    if (revision === undefined)
      throw RpcError.of(
        'KV_TOO_LARGE',
        'a get between two writes to its range did not fit into the reply; move it, or give it a limit',
      );
    if (op.countOnly)
      return { type: 'range', items: [], count: await this.history.count(op.range, revision), more: false };
    const { items, more } = await this.history.range({ ...op, revision });
    return { type: 'range', items, count: items.length, more };
  }
}

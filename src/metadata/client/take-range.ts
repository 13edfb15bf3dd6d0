import { type Clock, LIMITS, RpcError } from '../../base/index.js';
import type { Comparison, DeleteOp, RangeOp, TxnCommand } from '../protocol/command.js';
import type { KeyRange, KeyValue } from '../protocol/key-value.js';
import type { DeleteReply } from '../protocol/reply.js';
import type { Histories } from './history.js';
import type { OmittedResults } from './omitted-results.js';
import type { ReplyTo } from './requests/command-reply.js';

export interface TakeHost {
  readonly clock: Clock;
  readonly histories: Histories;
  readonly omitted: OmittedResults;
  /** Reads the latest entries, as many as fit into a reply. */
  read(range: KeyRange): Promise<ReplyTo<RangeOp>>;
  /** Resolves with all results of the write. */
  write<Command extends DeleteOp | TxnCommand>(command: Command): Promise<ReplyTo<Command>>;
}

/**
 * Deletes a range and returns its entries. A large reply could not be relied on for them: it may omit entries, which a compaction
 * then discards, and the session does not keep it for a retry. So all but a small tail are read first, and deleted if none has been
 * written since. The tail comes with the reply, so that keys which are appended meanwhile cause no conflict.
 *
 * @throws RpcError `DEADLINE` if the entries are still being written after `timeoutMs`; nothing is deleted then
 */
export async function takeRange(host: TakeHost, range: KeyRange, timeoutMs: number): Promise<ReplyTo<DeleteOp>> {
  const deadlineMs = host.clock.nowMs() + timeoutMs;
  do {
    const history = host.histories.current;
    const head = await readHead(host, range);
    history.ended.throwIfAborted();
    if (head.entries.length === 0) return await host.write(deleteOp(range, true));
    try {
      const taken = await deleteIfUnchanged(host, range, head);
      if (taken !== undefined) return taken;
    } catch (error) {
      // The lowest feature levels cannot compare ranges.
      if (RpcError.from(error).reason !== 'KV_NOT_CAPABLE') throw error;
      return await host.write(deleteOp(range, true));
    }
    // Constant writes must not keep a range that fits into one reply from being deleted.
    if (head.fitsOneReply) return await host.write(deleteOp(range, true));
  } while (host.clock.nowMs() < deadlineMs);
  const message = 'the keys kept changing while they were read, so none was deleted; delete a smaller range';
  throw RpcError.of('DEADLINE', message, { maybeExecuted: false });
}

/** The part of a range that has been read. */
interface Head {
  readonly entries: readonly KeyValue[];
  /** Where the tail begins. */
  readonly end: string;
  /** They hold if no entry has been written since it was read. */
  readonly unchanged: readonly Comparison[];
  readonly fitsOneReply: boolean;
}

/** Each page is read from the latest state, so that the head catches up with appended keys, and needs no history. */
async function readHead(host: TakeHost, range: KeyRange): Promise<Head> {
  const pages: (readonly KeyValue[])[] = [];
  const parts: { from: string; to: string; revision: number }[] = [];
  let end = range.from;
  let reads = 0;
  for (let more = true; more && parts.length < LIMITS.kvTxnOpsMax;) {
    const { answer, revision } = await host.read({ from: end, to: range.to });
    reads += 1;
    const { items } = answer;
    const last = items.at(-1);
    if (last === undefined || (!answer.more && isSmall(items))) break;
    const to = `${last.key}\u0000`;
    const part = parts.at(-1);
    // Pages share a comparison where they can, because a transaction has a limited number.
    if (part !== undefined && items.every(({ modRevision }) => modRevision <= part.revision)) part.to = to;
    else parts.push({ from: end, to, revision });
    pages.push(items);
    end = to;
    more = answer.more;
  }
  const unchanged = parts.map(
    ({ from, to, revision }): Comparison => ({
      target: 'modRevision',
      key: from,
      range: { from, to },
      operator: '<',
      operand: revision + 1,
    }),
  );
  return { entries: pages.flat(), end, unchanged, fitsOneReply: reads === 1 };
}

async function deleteIfUnchanged(host: TakeHost, range: KeyRange, head: Head): Promise<ReplyTo<DeleteOp> | undefined> {
  const headRange = { from: range.from, to: head.end };
  const thenOps = [deleteOp(headRange, false), deleteOp({ from: head.end, to: range.to }, true)];
  const { answer, revision } = await host.write({ type: 'txn', compare: head.unchanged, thenOps, elseOps: [] });
  if (!answer.succeeded) return undefined;
  const [ofHead, ofTail] = answer.replies as readonly [DeleteReply, DeleteReply];
  // No comparison can tell that a key is gone. If another writer has deleted some, only the history knows which.
  const previous =
    ofHead.deleted === head.entries.length
      ? head.entries
      : (await host.omitted.complete(deleteOp(headRange, true), { answer: ofHead, revision })).answer.previous;
  const deleted = ofHead.deleted + ofTail.deleted;
  return { answer: { type: 'delete', deleted, previous: [...previous, ...ofTail.previous] }, revision };
}

function deleteOp(range: KeyRange, returnPrevious: boolean): DeleteOp {
  return { type: 'delete', range, returnPrevious };
}

/** Whether a session keeps a reply with these entries, also if more are written meanwhile. */
function isSmall(items: readonly KeyValue[]): boolean {
  const bytes = items.reduce((sum, { key, value }) => sum + key.length + value.length + ENTRY_BYTES, 0);
  return bytes <= LIMITS.kvSessionBytesMax / 4;
}

/** Upper bound for the size of an encoded entry, excluding key and value. */
const ENTRY_BYTES = 48;

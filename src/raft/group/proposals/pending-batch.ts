import {
  BYTE_LIST_HEAD_BYTES,
  byteListOverhead,
  encodeByteList,
  LIST_LENGTH_BYTES,
  listItemEnd,
  partOfByteList,
  type RpcError,
  writeListItem,
} from '../../../base/index.js';
import type { LogIndex, Term } from '../../log-entry.js';
import type { CommandSettle } from '../../replicated-group.js';

/** A submitted command, or list of commands, whose caller waits for the reply. */
export interface PendingCommand extends EncodableCommand {
  readonly deadlineMs: number;
  /** When it was submitted. */
  readonly sinceMs: number;
  /** `undefined` after the caller has been answered. */
  settle: CommandSettle | undefined;
}

/** The replies to the commands of an entry, as an array or as an encoded list (`encodeByteList`). */
export type Replies = readonly Uint8Array[] | Uint8Array;

/** The commands of one entry, which this member has proposed or is about to propose. */
export class PendingBatch {
  index = 0 as LogIndex;
  term = 0 as Term;
  readonly payload: Uint8Array;
  /** The payload after the `RetryFilter`. */
  shortened: Uint8Array | undefined;
  /** Whether the payload is on its way to the followers, and the entry not appended yet. */
  isAhead = false;
  /** The number of commands in the entry. */
  readonly size: number;
  /** When its first command was submitted. */
  readonly sinceMs: number;
  private readonly commands: readonly PendingCommand[];

  constructor(commands: readonly PendingCommand[]) {
    let size = 0;
    for (const { listed = 1 } of commands) size += listed;
    this.commands = commands;
    this.size = size;
    this.sinceMs = commands[0]?.sinceMs ?? 0;
    this.payload = encodeCommands(commands);
  }

  /** The command of a batch that has just one. */
  get onlyCommand(): Uint8Array | undefined {
    const [first] = this.commands;
    return this.size === 1 && first?.listed === undefined ? first?.bytes : undefined;
  }

  /** A batch without the commands that have been answered already; `undefined` when none is left. */
  unanswered(): PendingBatch | undefined {
    const left = this.commands.filter(({ settle }) => settle !== undefined);
    if (left.length === this.commands.length) return this;
    return left.length === 0 ? undefined : new PendingBatch(left);
  }

  /** Passes one reply to each command. Replies to commands that have timed out are dropped. */
  resolve(replies: Replies): void {
    if (replies instanceof Uint8Array) this.resolveFrom(replies);
    else this.resolveWith(replies);
  }

  private resolveFrom(list: Uint8Array): void {
    let at = BYTE_LIST_HEAD_BYTES;
    for (const command of this.commands) {
      const { settle, listed } = command;
      const start = at;
      for (let left = listed ?? 1; left > 0; left -= 1) at = listItemEnd(list, at);
      if (settle === undefined) continue;
      command.settle = undefined;
      settle.resolve(
        listed === undefined ? list.subarray(start + LIST_LENGTH_BYTES, at) : partOfByteList(list, listed, start, at),
      );
    }
  }

  private resolveWith(replies: readonly Uint8Array[]): void {
    let at = 0;
    for (const command of this.commands) {
      const { settle, listed } = command;
      const next = at + (listed ?? 1);
      command.settle = undefined;
      settle?.resolve(listed === undefined ? (replies[at] as Uint8Array) : encodeByteList(replies.slice(at, next)));
      at = next;
    }
  }

  /** Rejects all commands that were not answered, and returns their number. */
  reject(error: RpcError): number {
    return this.rejectDue(Number.POSITIVE_INFINITY, error);
  }

  /** Rejects the commands whose deadline has passed, and returns their number. */
  rejectDue(nowMs: number, error: RpcError): number {
    let count = 0;
    for (const command of this.commands) {
      const { settle } = command;
      if (settle === undefined || command.deadlineMs > nowMs) continue;
      command.settle = undefined;
      settle.reject(error);
      count += command.listed ?? 1;
    }
    return count;
  }

  /** The earliest deadline of the commands that were not answered; `Infinity` when there are none. */
  nextDeadlineMs(): number {
    let next = Number.POSITIVE_INFINITY;
    for (const { settle, deadlineMs } of this.commands) {
      if (settle !== undefined && deadlineMs < next) next = deadlineMs;
    }
    return next;
  }
}

/** A single command, or an encoded list of commands that were submitted together (`encodeByteList`). */
interface EncodableCommand {
  readonly bytes: Uint8Array;
  /** The number of commands in a list; `undefined` for a single command. */
  readonly listed: number | undefined;
}

/**
 * Encodes all commands as one list, which is the payload of an entry of type `commands`. A single list is used as it
 * is.
 */
export function encodeCommands(commands: readonly EncodableCommand[]): Uint8Array {
  const [first] = commands;
  if (commands.length === 1 && first?.listed !== undefined) return first.bytes;
  let count = 0;
  let bytes = 0;
  for (const command of commands) {
    count += command.listed ?? 1;
    bytes += command.bytes.length - (command.listed === undefined ? 0 : byteListOverhead(command.listed));
  }
  const payload = Buffer.allocUnsafe(byteListOverhead(count) + bytes);
  let at = payload.writeUInt32LE(count, 0);
  for (const command of commands) at = writeCommand(payload, at, command);
  return payload;
}

function writeCommand(payload: Buffer, at: number, { bytes, listed }: EncodableCommand): number {
  if (listed === undefined) return writeListItem(payload, at, bytes);
  const items = bytes.subarray(BYTE_LIST_HEAD_BYTES);
  payload.set(items, at);
  return at + items.length;
}

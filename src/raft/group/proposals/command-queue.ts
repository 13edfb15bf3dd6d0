import { Denque, type RpcError } from '../../../base/index.js';
import type { CommandPriority } from '../../replicated-group.js';
import type { BatchOptions } from '../options.js';
import { PendingBatch, type PendingCommand } from './pending-batch.js';

/**
 * Why an entry is proposed while others are in flight: the size threshold, an urgent command, or the time threshold.
 */
export type BatchReason = 'full' | 'urgent' | 'late';

/** The commands that have not been proposed yet, by priority; those with the same priority keep their order. */
export class CommandQueue {
  /** The sum of {@link costOf} over all commands. */
  bytes = 0;
  /** The number of commands. Each command of a list counts. */
  length = 0;
  private readonly urgent = new Denque<PendingCommand>();
  private readonly high = new Denque<PendingCommand>();
  private readonly normal = new Denque<PendingCommand>();

  add(command: PendingCommand, priority: CommandPriority = 'normal'): void {
    this.bytes += costOf(command);
    this.length += command.listed ?? 1;
    if (priority === 'urgent') this.urgent.push(command);
    else if (priority === 'high') this.high.push(command);
    else this.normal.push(command);
  }

  /** Why to propose the next entry while others are in flight; `undefined` to wait, for `waitMs` at most. */
  reason(batch: BatchOptions, waitMs: number, nowMs: number): BatchReason | undefined {
    const { sizeThreshold, commandsMax, bytesMax, enabled } = batch;
    if (this.length === 0) return undefined;
    if (this.urgent.length > 0 || this.high.length > 0) return 'urgent';
    if (!enabled || this.length >= Math.min(sizeThreshold, commandsMax) || this.bytes >= bytesMax) return 'full';
    return nowMs >= this.dueMs(waitMs) ? 'late' : undefined;
  }

  /** The time at which the oldest command will have waited for `waitMs`. */
  dueMs(waitMs: number): number {
    return (this.normal.peekFront()?.sinceMs ?? Number.POSITIVE_INFINITY) + waitMs;
  }

  /** Removes as many commands as fit into one entry. Returns `undefined` when the queue is empty. */
  nextBatch({ enabled, commandsMax: many, bytesMax }: BatchOptions): PendingBatch | undefined {
    const commandsMax = enabled ? many : 1;
    const commands: PendingCommand[] = [];
    let bytes = 0;
    let count = 0;
    for (;;) {
      const queue = this.front();
      const next = queue.peekFront();
      if (next === undefined) break;
      const { listed = 1 } = next;
      // The commands of a list stay together, even when the list alone exceeds the limits.
      if (count > 0 && (count + listed > commandsMax || bytes + next.bytes.length > bytesMax)) break;
      queue.shift();
      this.removed(next);
      commands.push(next);
      bytes += next.bytes.length;
      count += listed;
    }
    return commands.length === 0 ? undefined : new PendingBatch(commands);
  }

  /** Rejects the commands whose deadline has passed, and returns their number. Looks at every command. */
  rejectDue(nowMs: number, error: RpcError): number {
    return this.queues().reduce((count, queue) => count + this.sweep(queue, nowMs, error), 0);
  }

  /** The earliest deadline of a command. Looks at every command. */
  nextDeadlineMs(): number {
    const commands = this.queues().flatMap((queue) => queue.toArray());
    return commands.reduce((next, { deadlineMs }) => Math.min(next, deadlineMs), Number.POSITIVE_INFINITY);
  }

  /** The queue to take from next. */
  private front(): Denque<PendingCommand> {
    if (this.urgent.length > 0) return this.urgent;
    return this.high.length > 0 ? this.high : this.normal;
  }

  private queues(): readonly Denque<PendingCommand>[] {
    return [this.urgent, this.high, this.normal];
  }

  private sweep(queue: Denque<PendingCommand>, nowMs: number, error: RpcError): number {
    const due: PendingCommand[] = [];
    for (let left = queue.length; left > 0; left -= 1) {
      const command = queue.shift() as PendingCommand;
      if (command.deadlineMs <= nowMs) due.push(command);
      else queue.push(command);
    }
    let count = 0;
    for (const command of due) {
      this.removed(command);
      command.settle?.reject(error);
      command.settle = undefined;
      count += command.listed ?? 1;
    }
    return count;
  }

  private removed(command: PendingCommand): void {
    this.bytes -= costOf(command);
    this.length -= command.listed ?? 1;
  }
}

/** The memory in bytes that is charged for a waiting command. */
export function costOf(command: Pick<PendingCommand, 'bytes'>): number {
  return command.bytes.length + COMMAND_OVERHEAD_BYTES;
}

const COMMAND_OVERHEAD_BYTES = 128;

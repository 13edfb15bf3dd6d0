import { reachedParts } from '../../../base/index.js';
import type { KvCommand } from '../../protocol/command.js';
import { contains, isSingleKey, type KeyRange, overlap } from '../../protocol/key-value.js';

/** The place of a write among a client's other writes to its keys. */
export class Ticket {
  readonly uses: readonly KeyUse[];
  /** The tickets that this one waits for directly, and those that wait for it. Most tickets have neither. */
  earlier: Set<Ticket> | undefined;
  later: Ticket[] | undefined;
  /** The number of holders that may still change the keys. */
  holders = 1;
  /** Identifies the batch in which the write was last sent. */
  batch: object | undefined;
  /** Set while the write waits. Called when it should check {@link earlier} again. */
  onChange: (() => void) | undefined;
  /** The condition of the last compare-and-swap that was answered, this one or an earlier one. It can never hold again. */
  spent: Swap | undefined;
  private readonly swap: Swap | undefined;

  constructor(uses: readonly KeyUse[], swap?: Swap) {
    this.uses = uses;
    this.swap = swap;
  }

  /** Whether the write is a compare-and-swap that is certain to fail, so that later writes need not wait for it. */
  get isFutile(): boolean {
    const { swap, spent } = this;
    return swap !== undefined && swap.key === spent?.key && swap.modRevision === spent.modRevision;
  }

  onReply(revision: number): void {
    if (this.swap !== undefined && this.swap.modRevision <= revision) this.spent = this.swap;
  }

  get isFirst(): boolean {
    return !this.earlier?.size;
  }

  /** Whether all writes that this one waits for are in `batch`, so that it can be appended to them. */
  isBehind(batch: object): boolean {
    return this.earlier?.values().every((ticket) => ticket.batch === batch) ?? true;
  }

  follow(other: Ticket | undefined): void {
    if (other === undefined || other === this || this.earlier?.has(other)) return;
    this.earlier ??= new Set();
    this.earlier.add(other);
    other.later ??= [];
    other.later.push(this);
  }

  sentIn(batch: object): void {
    this.batch = batch;
    for (const ticket of this.later ?? []) ticket.onChange?.();
  }
}

/**
 * Orders one client's writes to each key. Transports, directors and the log may all reorder requests, so a write is sent only when
 * the earlier ones to its keys have ended, or behind them in the same batch. The keys that a transaction compares or reads count
 * too, but two readers do not wait for each other.
 */
export class KeyOrder {
  /** The last writer of each single key, and the readers since then. */
  private readonly writers = new Map<string, Ticket>();
  private readonly readers = new Map<string, Set<Ticket>>();
  private readonly ranges = new Map<RangeUse, Ticket>();
  /** The tickets that {@link release} has yet to remove. A list, because recursion would overflow the stack in a long chain. */
  private readonly ended: Ticket[] = [];

  /** Returns the ticket of a command that is called now. The caller holds it. */
  enter(command: KvCommand): Ticket {
    const ticket = new Ticket(usesOf(command), swapOf(command));
    for (const use of ticket.uses) {
      if ('key' in use) this.enterKey(ticket, use);
      else this.enterRange(ticket, use);
    }
    return ticket;
  }

  /** A released ticket stays until it is first, because the later ones wait for the earlier ones through it. */
  release(ticket: Ticket): void {
    ticket.holders -= 1;
    if (ticket.holders > 0 || !ticket.isFirst || this.ended.push(ticket) > 1) return;
    for (const next of this.ended) this.remove(next);
    this.ended.length = 0;
  }

  private enterKey(ticket: Ticket, { key, writes }: SingleKeyUse): void {
    for (const [other, holder] of this.ranges)
      if ((writes || other.writes) && contains(other.range, key)) ticket.follow(holder);
    ticket.follow(this.writers.get(key));
    if (writes) {
      for (const reader of this.readers.get(key) ?? []) ticket.follow(reader);
      this.readers.delete(key);
      this.writers.set(key, ticket);
    } else this.readers.getOrInsertComputed(key, () => new Set()).add(ticket);
  }

  private enterRange(ticket: Ticket, use: RangeUse): void {
    const { range, writes } = use;
    for (const [other, holder] of this.ranges) {
      if (!(writes || other.writes) || !overlap(range, other.range)) continue;
      ticket.follow(holder);
      if (writes && range.from === other.range.from && range.to === other.range.to) this.ranges.delete(other);
    }
    for (const [key, writer] of this.writers) if (contains(range, key)) ticket.follow(writer);
    for (const [key, readers] of writes ? this.readers : [])
      if (contains(range, key)) for (const reader of readers) ticket.follow(reader);
    this.ranges.set(use, ticket);
  }

  private remove(ticket: Ticket): void {
    for (const use of ticket.uses) {
      if (!('key' in use)) this.ranges.delete(use);
      else if (this.writers.get(use.key) === ticket) this.writers.delete(use.key);
      else this.removeReader(use.key, ticket);
    }
    for (const next of ticket.later ?? []) {
      next.earlier?.delete(ticket);
      next.spent = ticket.spent;
      if (!next.isFirst) continue;
      if (next.holders === 0) this.ended.push(next);
      else next.onChange?.();
    }
  }

  private removeReader(key: string, ticket: Ticket): void {
    const readers = this.readers.get(key);
    if (readers?.delete(ticket) && readers.size === 0) this.readers.delete(key);
  }
}

type SingleKeyUse = { readonly key: string; readonly writes: boolean };
type RangeUse = { readonly range: KeyRange; readonly writes: boolean };
type KeyUse = SingleKeyUse | RangeUse;
type Swap = { readonly key: string; readonly modRevision: number };

/** The condition of a transaction that does nothing unless an existing key is unchanged, and then changes that key. */
function swapOf(command: KvCommand): Swap | undefined {
  if (command.type !== 'txn' || command.elseOps.length > 0) return undefined;
  const [only, other] = command.compare;
  if (only?.target !== 'modRevision' || only.operator !== '=' || only.operand === 0 || other) return undefined;
  const changesKey = command.thenOps.some((op) => op.type === 'put' && op.key === only.key);
  return changesKey && only.range === undefined ? { key: only.key, modRevision: only.operand } : undefined;
}

/** Includes both branches of a transaction. */
function usesOf(command: KvCommand): KeyUse[] {
  switch (command.type) {
    case 'put':
      return [{ key: command.key, writes: true }];
    case 'delete':
    case 'range': {
      const writes = command.type === 'delete';
      if (isSingleKey(command.range)) return [{ key: command.range.from, writes }];
      return reachedParts(command.range).map((range) => ({ range, writes }));
    }
    case 'txn':
      return [
        ...command.compare.map(({ key, range }) => (range ? { range, writes: false } : { key, writes: false })),
        ...[...command.thenOps, ...command.elseOps].flatMap(usesOf),
      ];
    default:
      return [];
  }
}

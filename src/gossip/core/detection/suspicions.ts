import { type Deadline, DeadlineHeap, type NodeId } from '../../../base/index.js';
import type { GossipOptions } from '../options.js';

/**
 * The members that this node suspects, each with the time at which it is declared dead. The timeout of a suspicion gets
 * shorter with each confirmation by another member (Lifeguard, section IV-B):
 *
 *   timeout = max(min, max - (max - min) * log(C + 1) / log(K + 1))
 *
 * C is the number of confirmations so far. K is the expected number: `suspicionMult - 2` as in memberlist, or 0 in a
 * cluster that is too small for that many. The timeout is then always `min`.
 */
export class Suspicions {
  private readonly bySlot = new Map<number, Suspicion>();
  private readonly deadlines = new DeadlineHeap<Suspicion>();
  private readonly options: GossipOptions;

  constructor(options: GossipOptions) {
    this.options = options;
  }

  get size(): number {
    return this.bySlot.size;
  }

  nextMs(): number {
    return this.deadlines.nextMs();
  }

  /** The members that have been suspected since before `atMs`. O(suspicions). */
  startedBefore(atMs: number): number[] {
    const slots: number[] = [];
    for (const { slot, startMs } of this.bySlot.values()) if (startMs < atMs) slots.push(slot);
    return slots;
  }

  /** Starts a suspicion by `by`. `liveCount` includes this node and the suspected member. */
  start(slot: number, by: NodeId, liveCount: number, nowMs: number): void {
    const wanted = Math.max(0, this.options.suspicionMult - 2);
    const expected = liveCount - 2 < wanted ? 0 : wanted;
    const minMs = suspicionMinMs(this.options, liveCount);
    const maxMs = expected === 0 ? minMs : minMs * this.options.suspicionMaxTimeoutMult;
    const suspicion: Suspicion = { slot, accusers: [by], expected, startMs: nowMs, minMs, maxMs, deadline: undefined };
    this.bySlot.set(slot, suspicion);
    this.schedule(suspicion, nowMs + maxMs);
  }

  /**
   * Counts a confirmation. Returns false when `by` has accused the member before, or when there are enough
   * confirmations.
   */
  confirm(slot: number, by: NodeId, nowMs: number): boolean {
    const suspicion = this.bySlot.get(slot);
    if (suspicion === undefined) return false;
    const confirmations = suspicion.accusers.length - 1;
    if (confirmations >= suspicion.expected || suspicion.accusers.includes(by)) return false;
    suspicion.accusers.push(by);
    const { startMs, minMs, maxMs, expected } = suspicion;
    const endMs = startMs + suspicionTimeoutMs(minMs, maxMs, confirmations + 1, expected);
    // A deadline in the past would be mistaken for a stall of this process.
    this.schedule(suspicion, Math.max(nowMs, endMs));
    return true;
  }

  /** Removes an expired suspicion and returns the member, or -1 when there is none. */
  removeExpired(nowMs: number): number {
    if (this.deadlines.nextMs() > nowMs) return -1;
    const { slot } = (this.deadlines.peek() as Deadline<Suspicion>).value;
    this.end(slot);
    return slot;
  }

  end(slot: number): void {
    const suspicion = this.bySlot.get(slot);
    if (suspicion === undefined) return;
    if (suspicion.deadline !== undefined) this.deadlines.remove(suspicion.deadline);
    this.bySlot.delete(slot);
  }

  private schedule(suspicion: Suspicion, atMs: number): void {
    if (suspicion.deadline !== undefined) this.deadlines.remove(suspicion.deadline);
    suspicion.deadline = this.deadlines.add(atMs, suspicion);
  }
}

interface Suspicion {
  readonly slot: number;
  /** The member that suspected first, then those that confirmed it. */
  readonly accusers: NodeId[];
  readonly expected: number;
  readonly startMs: number;
  readonly minMs: number;
  readonly maxMs: number;
  deadline: Deadline<Suspicion> | undefined;
}

/** The shortest timeout of a suspicion in a cluster of `liveCount` members. */
export function suspicionMinMs(options: GossipOptions, liveCount: number): number {
  return options.suspicionMult * Math.max(1, Math.log10(Math.max(1, liveCount))) * options.probeIntervalMs;
}

export function suspicionTimeoutMs(minMs: number, maxMs: number, confirmations: number, expected: number): number {
  if (expected <= 0) return minMs;
  return Math.max(minMs, maxMs - ((maxMs - minMs) * Math.log(confirmations + 1)) / Math.log(expected + 1));
}

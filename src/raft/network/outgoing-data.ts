import type { RaftMessage } from '../core/message.js';
import type { MemberId } from '../log-entry.js';
import type { GroupId } from '../replicated-group.js';
import { messageBytes } from './encode-messages.js';
import type { FrameQueue } from './frame-queue.js';
import { LongBatch } from './long-batch.js';
import { type LongPace, PART_BYTES_MAX } from './long-pace.js';
import { OutgoingBatch } from './outgoing-batch.js';

/**
 * The messages of class data to one peer that wait for the end of the event-loop iteration, in two batches. Small
 * messages of one group overtake large ones of another, so that an entry of some megabytes delays only its own group:
 *
 * ```
 *   short   B3 C1 B4         sent first
 *   long    A7 (3 MB) A8     sent in parts, between the others
 * ```
 *
 * The messages of a group stay in order: once a large one waits, the later ones wait behind it.
 */
export class OutgoingData {
  private readonly short = new OutgoingBatch();
  private readonly long = new LongBatch();
  /** The groups in the large batch. */
  private groups = new Set<GroupId>();
  /** How many large batches have left this object, but not the queue of the link, by the groups in them. */
  private readonly queued = new Map<GroupId, number>();
  private readonly pace: LongPace;

  constructor(pace: LongPace) {
    this.pace = pace;
  }

  /** The bytes of the waiting messages. */
  get length(): number {
    return this.short.length + this.long.length;
  }

  /** Adds a message, and returns by how many bytes the waiting ones have grown. */
  add(group: GroupId, from: MemberId, message: RaftMessage): number {
    const isLong =
      this.groups.has(group) ||
      this.queued.has(group) ||
      this.short.length + messageBytes(message) >= SHORT_BATCH_BYTES_MAX;
    if (!isLong) return this.short.add(group, from, message);
    this.groups.add(group);
    return this.long.add(group, from, message);
  }

  /** Passes all messages to the queue of a link. Returns how many frames they are, and their bytes. */
  moveTo(queue: FrameQueue): { readonly frames: number; readonly bytes: number } {
    const short = this.short.shiftFrames(SHORT_BATCH_BYTES_MAX);
    const long = this.long.shift(PART_BYTES_MAX);
    if (short.length > 0) this.pace.onShort();
    for (const frame of short) queue.push(frame);
    if (long !== undefined) {
      const { groups } = this;
      this.groups = new Set();
      for (const group of groups) this.queued.set(group, (this.queued.get(group) ?? 0) + 1);
      queue.pushLong(long, () => this.onLeft(groups));
    }
    return {
      frames: short.length + (long?.count ?? 0),
      bytes: short.reduce((sum, { length }) => sum + length, long?.bytes ?? 0),
    };
  }

  clear(): void {
    this.short.clear();
    this.long.clear();
    this.groups.clear();
  }

  private onLeft(groups: ReadonlySet<GroupId>): void {
    for (const group of groups) {
      const left = (this.queued.get(group) ?? 1) - 1;
      if (left === 0) this.queued.delete(group);
      else this.queued.set(group, left);
    }
  }
}

/** Maximum size of a batch that overtakes others. */
const SHORT_BATCH_BYTES_MAX = 256 * 1024;

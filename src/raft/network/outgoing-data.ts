import type { RaftMessage } from '../core/message.js';
import type { MemberId } from '../log-entry.js';
import type { GroupId } from '../replicated-group.js';
import { messageBytes } from './encode-messages.js';
import type { FrameQueue } from './frame-queue.js';
import { LargeBatch } from './large-batch.js';
import { OutgoingBatch } from './outgoing-batch.js';
import { PART_BYTES_MAX, type PartPacer } from './part-pacer.js';

/**
 * The messages of class data to one peer that wait for the end of the event-loop iteration, in batches. Small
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
  private readonly small = new OutgoingBatch();
  /** The peer handles a batch only when it is complete, so a window of appends is split into several. */
  private readonly large: LargeBatch[] = [];
  /** For each group, the number of its messages in large batches that wait here or in the queue of a link. */
  private readonly queued = new Map<GroupId, number>();
  private readonly pacer: PartPacer;
  /** The queue that got the last messages. */
  private queue: FrameQueue | undefined;

  constructor(pacer: PartPacer) {
    this.pacer = pacer;
  }

  /** The bytes of the waiting messages. */
  get length(): number {
    return this.large.reduce((sum, { length }) => sum + length, this.small.length);
  }

  /** Whether a message would join a large batch, as do those of a group that sends more than the link carries. */
  isLarge(group: GroupId, message: RaftMessage): boolean {
    if (this.queued.has(group)) return true;
    return (this.queue?.smallBytes ?? 0) + this.small.length + messageBytes(message) >= SMALL_BATCH_BYTES_MAX;
  }

  /** Adds a message, and returns by how many bytes the waiting ones have grown. */
  add(group: GroupId, from: MemberId, message: RaftMessage): number {
    if (!this.isLarge(group, message)) return this.small.add(group, from, message);
    this.queued.set(group, (this.queued.get(group) ?? 0) + 1);
    let batch = this.large.at(-1);
    if (batch === undefined || batch.length + messageBytes(message) > SMALL_BATCH_BYTES_MAX) {
      batch = new LargeBatch();
      this.large.push(batch);
    }
    return batch.add(group, from, message);
  }

  /** Passes all messages to the queue of a link. Returns how many frames they are, and their bytes. */
  moveTo(queue: FrameQueue): { readonly frames: number; readonly bytes: number } {
    this.queue = queue;
    const small = this.small.shiftFrames(SMALL_BATCH_BYTES_MAX);
    if (small.length > 0) this.pacer.onSmallMessages();
    for (const frame of small) queue.push(frame);
    const moved = { frames: small.length, bytes: small.reduce((sum, { length }) => sum + length, 0) };
    for (const batch of this.large.splice(0)) {
      const frames = batch.toFrames(PART_BYTES_MAX);
      queue.pushLarge(frames, () => this.onLeft(batch.groups));
      moved.frames += frames.count;
      moved.bytes += frames.bytes;
    }
    return moved;
  }

  clear(): void {
    this.small.clear();
    for (const { groups } of this.large.splice(0)) this.onLeft(groups);
  }

  private onLeft(groups: readonly GroupId[]): void {
    for (const group of groups) {
      const left = (this.queued.get(group) ?? 1) - 1;
      if (left === 0) this.queued.delete(group);
      else this.queued.set(group, left);
    }
  }
}

/** Maximum size of all waiting messages that overtake others. */
const SMALL_BATCH_BYTES_MAX = 256 * 1024;

import type { Heartbeat, RaftMessage } from '../core/message.js';
import type { MemberId } from '../log-entry.js';
import type { GroupId } from '../replicated-group.js';
import { messageBytes, writeMessage } from './encode-messages.js';
import type { FrameQueue } from './frame-queue.js';
import { FRAME_KIND } from './link-frames.js';

/**
 * The encoded messages of one class to one peer that wait for the end of the event-loop iteration. A heartbeat replaces
 * an earlier one of the same member, which it supersedes.
 */
export class OutgoingBatch {
  /** One byte for the kind of the frame, then the messages. */
  private bytes: Buffer = Buffer.allocUnsafe(SPARE_BYTES);
  private end = 1;
  /** The number of messages other than heartbeats and their replies. */
  private others = 0;
  /** The offset of the heartbeat of each group. */
  private readonly heartbeats = new Map<GroupId, number>();

  /** The bytes of the waiting messages. */
  get length(): number {
    return this.end - 1;
  }

  /** Whether only heartbeats and replies to them are waiting. */
  get hasOnlyHeartbeats(): boolean {
    return this.others === 0;
  }

  /** Adds a message, and returns by how many bytes the batch has grown. */
  add(group: GroupId, from: MemberId, message: RaftMessage): number {
    if (message.type === 'heartbeat' && this.replaceHeartbeat(group, from, message)) return 0;
    const size = messageBytes(message);
    if (this.end + size > this.bytes.length) this.grow(size);
    if (message.type === 'heartbeat') this.heartbeats.set(group, this.end);
    else if (message.type !== 'heartbeatReply') this.others += 1;
    this.end = writeMessage(this.bytes, this.end, group, from, message);
    return size;
  }

  /** Removes all messages, and returns them in frames of at most `frameBytesMax` bytes, which belong to the caller. */
  shiftFrames(frameBytesMax: number): Uint8Array[] {
    if (this.end === 1) return [];
    const { bytes, end } = this;
    const isSpare = bytes.length <= SPARE_BYTES;
    const frame = isSpare ? Buffer.from(bytes.subarray(0, end)) : bytes.subarray(0, end);
    if (!isSpare) this.bytes = Buffer.allocUnsafe(SPARE_BYTES);
    this.clear();
    frame[0] = FRAME_KIND.BATCH;
    return end <= frameBytesMax ? [frame] : inParts(frame, frameBytesMax);
  }

  /** Passes all messages to the queue of a link. Returns how many frames they are, and their bytes. */
  moveTo(queue: FrameQueue): { readonly frames: number; readonly bytes: number } {
    const frames = this.shiftFrames(FRAME_BYTES_MAX);
    for (const frame of frames) queue.push(frame);
    return { frames: frames.length, bytes: frames.reduce((sum, { length }) => sum + length, 0) };
  }

  clear(): void {
    this.end = 1;
    this.others = 0;
    this.heartbeats.clear();
  }

  /** Replaces the waiting heartbeat of the same member. Returns false when there is none. */
  private replaceHeartbeat(group: GroupId, from: MemberId, message: Heartbeat): boolean {
    const at = this.heartbeats.get(group);
    if (at === undefined) return false;
    const isSame = this.bytes.readDoubleLE(at + 4) === from && this.bytes.readDoubleLE(at + 12) === message.to;
    if (isSame) writeMessage(this.bytes, at, group, from, message);
    return isSame;
  }

  private grow(size: number): void {
    const bytes = Buffer.allocUnsafe(Math.max(2 * this.bytes.length, this.end + size));
    this.bytes.copy(bytes, 0, 0, this.end);
    this.bytes = bytes;
  }
}

/** Splits a large batch into frames of kind `PART`; the last one is a `LAST_PART`. */
function inParts(frame: Buffer, frameBytesMax: number): Uint8Array[] {
  const parts: Uint8Array[] = [];
  const step = frameBytesMax - 1;
  for (let at = 1; at < frame.length; at += step) {
    const end = Math.min(at + step, frame.length);
    const part = Buffer.allocUnsafe(1 + end - at);
    part[0] = end === frame.length ? FRAME_KIND.LAST_PART : FRAME_KIND.PART;
    frame.copy(part, 1, at, end);
    parts.push(part);
  }
  return parts;
}

/** Frames are smaller than the largest message that an `RpcServer` accepts by default. */
const FRAME_BYTES_MAX = 1024 * 1024;
/** A buffer up to this size is kept, and its frame is a copy. A larger one becomes the frame itself. */
const SPARE_BYTES = 4_096;

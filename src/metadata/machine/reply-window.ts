import { putReplyBytes } from '../protocol/reply-encoder.js';

/**
 * The stored result of an executed command: its encoded reply. For a put without a previous value, which nearly all
 * commands are, only the revision is stored, and the reply is encoded on demand.
 */
export type StoredReply = Uint8Array | number;

/** Marks a dropped reply; the command is still known to be executed. */
export const REPLY_FORGOTTEN = -1;

/**
 * The executed commands of one session that the client has not acknowledged, by sequence number. A ring buffer that
 * grows to what the session needs: 8 bytes for each of at most `kvSessionCommandsMax` slots.
 */
export class ReplyWindow {
  /** The client has acknowledged all commands up to this one, and their replies are dropped. */
  floor = 0;
  private slots: (StoredReply | undefined)[] = [];

  /** `undefined` for a command that was not executed, and for one up to `floor`. */
  get(sequence: number): StoredReply | undefined {
    const { slots, floor } = this;
    return sequence > floor && sequence <= floor + slots.length ? slots[sequence & (slots.length - 1)] : undefined;
  }

  /** `sequence` has to be above `floor`. */
  set(sequence: number, reply: StoredReply): void {
    if (sequence - this.floor > this.slots.length) this.grow(sequence - this.floor);
    this.slots[sequence & (this.slots.length - 1)] = reply;
  }

  /** Raises `floor` and drops the replies up to it. Returns their size in bytes. */
  dropTo(floor: number): number {
    let bytes = 0;
    const { slots } = this;
    const last = Math.min(floor, this.floor + slots.length);
    for (let sequence = this.floor + 1; sequence <= last; sequence += 1) {
      const at = sequence & (slots.length - 1);
      const reply = slots[at];
      if (reply === undefined) continue;
      slots[at] = undefined;
      bytes += bytesOf(reply);
    }
    this.floor = floor;
    return bytes;
  }

  /** The sequence numbers of the executed commands above `floor`, in order. */
  *sequences(): Generator<number> {
    for (let position = 1; position <= this.slots.length; position += 1) {
      if (this.get(this.floor + position) !== undefined) yield this.floor + position;
    }
  }

  copy(): ReplyWindow {
    const copy = new ReplyWindow();
    copy.floor = this.floor;
    copy.slots = this.slots.slice();
    return copy;
  }

  private grow(size: number): void {
    let length = Math.max(SLOTS_MIN, this.slots.length);
    while (length < size) length *= 2;
    const slots = new Array<StoredReply | undefined>(length).fill(undefined);
    for (const sequence of this.sequences()) slots[sequence & (length - 1)] = this.get(sequence);
    this.slots = slots;
  }
}

/**
 * A revision counts as many bytes as the reply that it represents, because a member that was restored from a snapshot
 * has that reply instead and must count the same.
 */
export function bytesOf(reply: StoredReply): number {
  if (typeof reply !== 'number') return reply.length;
  return reply === REPLY_FORGOTTEN ? 0 : putReplyBytes(reply);
}

const SLOTS_MIN = 16;

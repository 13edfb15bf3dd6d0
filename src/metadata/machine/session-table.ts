import { LIMITS } from '../../base/index.js';
import type { SessionStamp } from '../protocol/command.js';
import { CommandRejection } from '../protocol/rejection.js';
import { IdCache } from './id-cache.js';
import { bytesOf, REPLY_FORGOTTEN, ReplyWindow, type StoredReply } from './reply-window.js';
import { compareNumbers, SortedMap } from './versions/sorted-map.js';

/**
 * Deduplicates commands by recording, per client session, which were executed and with what reply. A command that is
 * retried because its reply was lost gets the stored reply and is not executed again (Raft dissertation, section 6.3).
 *
 * A session lives as long as the lease with its id. It has at most `kvSessionCommandsMax` unacknowledged commands and
 * `kvSessionBytesMax` bytes of replies. Above that size the oldest replies are dropped, but the commands stay marked as
 * executed. While all sessions together exceed `kvSessionsBytesMax` bytes, large replies are not stored.
 */
export class SessionTable {
  private ordered = new SortedMap<number, SessionRecord>(compareNumbers);
  /** The same sessions, for lookups. */
  private readonly byId = new Map<number, SessionRecord>();
  private readonly cache = new IdCache<SessionRecord>();
  /** Bytes of the stored replies of all sessions. */
  private bytes = 0;
  /** Incremented by `copy`. A session with an older epoch is shared with a copy. */
  private epoch = 0;

  /**
   * The stored reply to a command that was executed before; `undefined` for one that is to be executed now.
   *
   * @throws CommandRejection `KV_REPLY_FORGOTTEN`, `KV_INVALID`
   */
  replyTo({ id, sequence, acknowledged }: SessionStamp): StoredReply | undefined {
    const floor = this.acknowledge(id, Math.min(acknowledged, sequence - 1));
    const reply = this.get(id)?.replies.get(sequence);
    if (reply !== undefined && reply !== REPLY_FORGOTTEN) return reply;
    if (sequence <= floor || reply === REPLY_FORGOTTEN) {
      throw new CommandRejection(
        'KV_REPLY_FORGOTTEN',
        `command ${sequence} of session ${id} was executed, but its reply is no longer stored`,
      );
    }
    if (sequence > floor + LIMITS.kvSessionCommandsMax) {
      const ahead = `${LIMITS.kvSessionCommandsMax} beyond the last acknowledged one (${floor})`;
      throw new CommandRejection('KV_INVALID', `command ${sequence} of session ${id} is more than ${ahead}`);
    }
    return undefined;
  }

  /** Whether a command was executed or acknowledged, so that it will never be executed again. */
  has({ id, sequence }: SessionStamp): boolean {
    const replies = this.get(id)?.replies;
    return replies !== undefined && (sequence <= replies.floor || replies.get(sequence) !== undefined);
  }

  remember({ id, sequence }: SessionStamp, reply: StoredReply): void {
    const session = this.writable(id);
    const bytes = bytesOf(reply);
    if (bytes > SMALL_BYTES && this.bytes + bytes > LIMITS.kvSessionsBytesMax) {
      session.replies.set(sequence, REPLY_FORGOTTEN);
      return;
    }
    this.add(session, sequence, reply, bytes);
    if (session.bytes <= LIMITS.kvSessionBytesMax) return;
    const before = session.bytes;
    dropOldestReplies(session);
    this.bytes -= before - session.bytes;
  }

  end(id: number): void {
    this.bytes -= this.byId.get(id)?.bytes ?? 0;
    if (!this.byId.delete(id)) return;
    this.cache.forget(id);
    this.ordered.delete(id);
  }

  /** All sessions, sorted by id. */
  *sessions(): Generator<Readonly<SessionRecord>> {
    for (const [, session] of this.ordered.entries()) yield session;
  }

  /** Adds a session from a snapshot. */
  load(id: number, floor: number): void {
    this.writable(id).replies.floor = floor;
  }

  /**
   * Adds a reply from a snapshot. Returns false when its session is missing or the sequence number is outside its
   * window.
   */
  loadReply(id: number, sequence: number, reply: StoredReply): boolean {
    const floor = this.get(id)?.replies.floor;
    if (floor === undefined || sequence <= floor || sequence > floor + LIMITS.kvSessionCommandsMax) return false;
    this.add(this.writable(id), sequence, reply, bytesOf(reply));
    return true;
  }

  /** A point-in-time copy for writing a snapshot. It supports only {@link sessions}. */
  copy(): SessionTable {
    const copy = new SessionTable();
    copy.ordered = this.ordered.copy();
    this.epoch += 1;
    return copy;
  }

  /** Drops the replies that the client has received. Returns the session's floor. */
  private acknowledge(id: number, acknowledged: number): number {
    const floor = this.get(id)?.replies.floor ?? 0;
    if (acknowledged <= floor) return floor;
    const session = this.writable(id);
    const bytes = session.replies.dropTo(acknowledged);
    session.bytes -= bytes;
    this.bytes -= bytes;
    return acknowledged;
  }

  private get(id: number): SessionRecord | undefined {
    const recent = this.cache.get(id);
    if (recent !== undefined) return recent;
    const found = this.byId.get(id);
    if (found !== undefined) this.cache.set(found);
    return found;
  }

  private add(session: SessionRecord, sequence: number, reply: StoredReply, bytes: number): void {
    session.replies.set(sequence, reply);
    session.bytes += bytes;
    this.bytes += bytes;
  }

  /**
   * Returns a session for writing: created if missing, and cloned if it is shared with a copy of the table
   * (copy-on-write).
   */
  private writable(id: number): SessionRecord {
    const found = this.get(id);
    if (found?.epoch === this.epoch) return found;
    const replies = found?.replies.copy() ?? new ReplyWindow();
    const writable: SessionRecord = { id, epoch: this.epoch, bytes: found?.bytes ?? 0, replies };
    this.byId.set(id, writable);
    this.cache.set(writable);
    this.ordered.set(id, writable);
    return writable;
  }
}

export interface SessionRecord {
  readonly id: number;
  /** The epoch of the table in which this object was made. An older object is shared with a copy of the table. */
  readonly epoch: number;
  /** Bytes of the stored replies. */
  bytes: number;
  readonly replies: ReplyWindow;
}

function dropOldestReplies(session: SessionRecord): void {
  const { replies } = session;
  for (const sequence of replies.sequences()) {
    if (session.bytes <= LIMITS.kvSessionBytesMax) return;
    session.bytes -= bytesOf(replies.get(sequence) ?? REPLY_FORGOTTEN);
    replies.set(sequence, REPLY_FORGOTTEN);
  }
}

/** Replies up to this size are always stored. Those to puts that return no previous value are smaller. */
const SMALL_BYTES = 64;

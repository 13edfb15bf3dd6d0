/**
 * Encodes Raft messages, little-endian. A batch is a sequence of messages:
 *
 * ```
 *   u8 type · u8 flags · u16 group · f64 from · f64 to · f64 term · body
 * ```
 *
 * The types, with their bodies and flags. A position is `f64 index · f64 term`.
 *
 * ```
 *    1 preVoteRequest    position of the last entry
 *    2 preVoteReply      flag: granted
 *    3 voteRequest       position of the last entry; flag: transfer
 *    4 voteReply         flag: granted
 *    5 appendRequest     previous position · f64 commit · u32 length · entries; flag: has references (data-ahead)
 *    6 appendAccept      f64 match
 *    7 appendReject      f64 rejected · position (hint)
 *    8 heartbeat         f64 commit · f64 round
 *    9 heartbeatReply    f64 round; flags: 1 is behind, 2 only reserved disk space is left, 4 the disk is full
 *   10 installSnapshot   position · u16 length · configuration; only in a snapshot transfer
 *   11 timeoutNow
 *   12 readIndexRequest  f64 id; flag: lease
 *   13 readIndexReply    f64 id · f64 index; flag: confirmed
 *   14 newerTerm
 *   15 quietRequest      f64 commit · f64 round · f64 epoch; only to a director that sends `alive` frames
 *   16 quietReply        f64 round; flag: agreed
 * ```
 *
 * Entries have the same bytes as in the log file (`raft/log-entry.ts`). `decode-messages.ts` decodes the messages.
 */

import type { LogPosition } from '../core/log/log.js';
import type { Heartbeat, QuietRequest, RaftMessage } from '../core/message.js';
import { entryBytes, type LogIndex, type MemberId, type SnapshotMeta, writeEntry } from '../log-entry.js';
import { SPACE_LEVEL } from '../log-store.js';
import type { GroupId } from '../replicated-group.js';

/** The number of bytes that {@link writeMessage} writes. */
export function messageBytes(message: RaftMessage): number {
  switch (message.type) {
    case 'appendRequest': {
      let bytes = HEAD_BYTES + APPEND_HEAD_BYTES;
      for (const entry of message.entries) bytes += entryBytes(entry);
      return bytes;
    }
    case 'installSnapshot':
      return HEAD_BYTES + SNAPSHOT_HEAD_BYTES + message.meta.config.length;
    default:
      return HEAD_BYTES + BODY_BYTES[message.type];
  }
}

/**
 * Writes the message at offset `at`, where `messageBytes(message)` bytes must be free, and returns the offset after it.
 */
export function writeMessage(bytes: Buffer, at: number, group: GroupId, from: MemberId, message: RaftMessage): number {
  bytes[at] = TYPE[message.type];
  bytes[at + 1] = 0;
  bytes.writeUInt16LE(group, at + 2);
  bytes.writeDoubleLE(from, at + 4);
  bytes.writeDoubleLE(message.to, at + 12);
  bytes.writeDoubleLE(message.term, at + 20);
  const body = at + HEAD_BYTES;
  switch (message.type) {
    case 'voteRequest':
      if (message.isTransfer) bytes[at + 1] = 1;
      return writePosition(bytes, body, message.last);
    case 'preVoteRequest':
      return writePosition(bytes, body, message.last);
    case 'voteReply':
    case 'preVoteReply':
      if (message.isGranted) bytes[at + 1] = 1;
      return body;
    case 'appendRequest': {
      if (message.hasReferences) bytes[at + 1] = 1;
      const end = writeAppendHead(bytes, body, message.previous, message.commit);
      let last = end;
      for (const entry of message.entries) last = writeEntry(bytes, last, entry);
      bytes.writeUInt32LE(last - end, end - 4);
      return last;
    }
    case 'appendAccept':
      return bytes.writeDoubleLE(message.match, body);
    case 'appendReject':
      return writePosition(bytes, bytes.writeDoubleLE(message.rejected, body), message.hint);
    case 'heartbeat':
      return writeRound(bytes, body, message);
    case 'heartbeatReply':
      bytes[at + 1] = (message.isBehind ? 1 : 0) | ((SPACE_LEVEL.ENOUGH - message.diskRoom) << 1);
      return bytes.writeDoubleLE(message.round, body);
    case 'quietRequest':
      return bytes.writeDoubleLE(message.epoch, writeRound(bytes, body, message));
    case 'quietReply':
      if (message.isQuiet) bytes[at + 1] = 1;
      return bytes.writeDoubleLE(message.round, body);
    case 'installSnapshot':
      return writeMeta(bytes, body, message.meta);
    case 'readIndexRequest':
      if (message.mode === 'lease') bytes[at + 1] = 1;
      return bytes.writeDoubleLE(message.id, body);
    case 'readIndexReply':
      if (message.index !== undefined) bytes[at + 1] = 1;
      return bytes.writeDoubleLE(message.index ?? 0, bytes.writeDoubleLE(message.id, body));
    case 'timeoutNow':
    case 'newerTerm':
      return body;
  }
}

/** `f64 commit · f64 round` */
function writeRound(bytes: Buffer, at: number, { commit, round }: Heartbeat | QuietRequest): number {
  return bytes.writeDoubleLE(round, bytes.writeDoubleLE(commit, at));
}

/** `f64 index · f64 term` */
function writePosition(bytes: Buffer, at: number, position: LogPosition): number {
  return bytes.writeDoubleLE(position.term, bytes.writeDoubleLE(position.index, at));
}

/**
 * `f64 previous index · f64 previous term · f64 commit · u32 bytes of the entries`; the caller writes the last number.
 */
function writeAppendHead(bytes: Buffer, at: number, previous: LogPosition, commit: LogIndex): number {
  return bytes.writeDoubleLE(commit, writePosition(bytes, at, previous)) + 4;
}

/** `f64 index · f64 term · u16 bytes of the configuration · configuration` */
function writeMeta(bytes: Buffer, at: number, meta: SnapshotMeta): number {
  const end = bytes.writeUInt16LE(meta.config.length, writePosition(bytes, at, meta));
  bytes.set(meta.config, end);
  return end + meta.config.length;
}

/** The length of a message before its body. */
export const HEAD_BYTES = 28;
export const APPEND_HEAD_BYTES = 28;
export const SNAPSHOT_HEAD_BYTES = 18;

/** The number of each type in a message. Numbers are never reused. */
export const TYPE: Readonly<Record<RaftMessage['type'], number>> = {
  preVoteRequest: 1,
  preVoteReply: 2,
  voteRequest: 3,
  voteReply: 4,
  appendRequest: 5,
  appendAccept: 6,
  appendReject: 7,
  heartbeat: 8,
  heartbeatReply: 9,
  installSnapshot: 10,
  timeoutNow: 11,
  readIndexRequest: 12,
  readIndexReply: 13,
  newerTerm: 14,
  quietRequest: 15,
  quietReply: 16,
};

/** The lengths of bodies that have a fixed length. */
export const BODY_BYTES: Readonly<Record<Exclude<RaftMessage['type'], 'appendRequest' | 'installSnapshot'>, number>> = {
  preVoteRequest: 16,
  preVoteReply: 0,
  voteRequest: 16,
  voteReply: 0,
  appendAccept: 8,
  appendReject: 24,
  heartbeat: 16,
  heartbeatReply: 8,
  timeoutNow: 0,
  readIndexRequest: 8,
  readIndexReply: 16,
  newerTerm: 0,
  quietRequest: 24,
  quietReply: 8,
};

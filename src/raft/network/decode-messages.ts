import type { LogPosition } from '../core/log/log.js';
import type { RaftMessage, ReadId } from '../core/message.js';
import { type LogIndex, type MemberId, readEntries, type SnapshotMeta, type Term } from '../log-entry.js';
import { SPACE_LEVEL, type SpaceLevel } from '../log-store.js';
import type { GroupId } from '../replicated-group.js';
import { APPEND_HEAD_BYTES, BODY_BYTES, HEAD_BYTES, SNAPSHOT_HEAD_BYTES, TYPE } from './encode-messages.js';

/** A message with its group and its sender. */
export interface MessageEnvelope {
  readonly group: GroupId;
  readonly from: MemberId;
  readonly message: RaftMessage;
}

/**
 * Decodes the messages in `bytes` from `start` to the end. Returns `undefined` for bytes that `encode-messages` could
 * not have written. Entries and configurations are views of `bytes`, which must not change as long as they are in use.
 */
export function readMessages(bytes: Buffer, start = 0): MessageEnvelope[] | undefined {
  const envelopes: MessageEnvelope[] = [];
  for (let at = start; at < bytes.length;) {
    const end = at + messageBytesAt(bytes, at);
    if (end > bytes.length) return undefined;
    const envelope = readEnvelope(bytes, at, end);
    if (envelope === undefined) return undefined;
    envelopes.push(envelope);
    at = end;
  }
  return envelopes;
}

/** The bytes of the message at offset `at`, according to its header; `Infinity` when there is no header. */
export function messageBytesAt(bytes: Buffer, at: number): number {
  const type = NAMES[bytes[at] ?? 0];
  const body = at + HEAD_BYTES;
  if (type === undefined) return Number.POSITIVE_INFINITY;
  if (type === 'appendRequest') {
    if (body + APPEND_HEAD_BYTES > bytes.length) return Number.POSITIVE_INFINITY;
    return HEAD_BYTES + APPEND_HEAD_BYTES + bytes.readUInt32LE(body + APPEND_HEAD_BYTES - 4);
  }
  if (type === 'installSnapshot') {
    if (body + SNAPSHOT_HEAD_BYTES > bytes.length) return Number.POSITIVE_INFINITY;
    return HEAD_BYTES + SNAPSHOT_HEAD_BYTES + bytes.readUInt16LE(body + SNAPSHOT_HEAD_BYTES - 2);
  }
  return HEAD_BYTES + BODY_BYTES[type];
}

function readEnvelope(bytes: Buffer, at: number, end: number): MessageEnvelope | undefined {
  const type = NAMES[bytes[at] ?? 0];
  const flags = bytes[at + 1] ?? 0;
  const group = bytes.readUInt16LE(at + 2) as GroupId;
  const from = countAt(bytes, at + 4, 1) as MemberId | undefined;
  const to = countAt(bytes, at + 12, 1) as MemberId | undefined;
  const term = countAt(bytes, at + 20) as Term | undefined;
  if (type === undefined || from === undefined || to === undefined || term === undefined) return undefined;
  if (flags > FLAGS_MAX[type]) return undefined;
  const message = READERS[type]({ bytes, body: at + HEAD_BYTES, end, flag: (flags & 1) === 1, flags, to, term });
  return message && { group, from, message };
}

/** A message whose header has been read. */
interface MessageHead {
  readonly bytes: Buffer;
  /** The offsets of the body, which has the length that its type needs. */
  readonly body: number;
  readonly end: number;
  /** The lowest flag. */
  readonly flag: boolean;
  readonly flags: number;
  readonly to: MemberId;
  readonly term: Term;
}

const READERS: {
  readonly [T in RaftMessage['type']]: (head: MessageHead) => Extract<RaftMessage, { type: T }> | undefined;
} = {
  preVoteRequest: ({ bytes, body, to, term }) => {
    const last = positionAt(bytes, body);
    return last && { type: 'preVoteRequest', to, term, last };
  },
  preVoteReply: ({ flag, to, term }) => ({ type: 'preVoteReply', to, term, isGranted: flag }),
  voteRequest: ({ bytes, body, flag, to, term }) => {
    const last = positionAt(bytes, body);
    return last && { type: 'voteRequest', to, term, last, isTransfer: flag };
  },
  voteReply: ({ flag, to, term }) => ({ type: 'voteReply', to, term, isGranted: flag }),
  appendRequest: ({ bytes, body, end, flag, to, term }) => {
    const previous = positionAt(bytes, body);
    const commit = countAt(bytes, body + 16) as LogIndex | undefined;
    const entries = readEntries(bytes, body + APPEND_HEAD_BYTES, end);
    if (previous === undefined || commit === undefined || entries === undefined) return undefined;
    const message = { type: 'appendRequest', to, term, previous, entries, commit } as const;
    return flag ? { ...message, hasReferences: true } : message;
  },
  appendAccept: ({ bytes, body, to, term }) => {
    const match = countAt(bytes, body) as LogIndex | undefined;
    return match === undefined ? undefined : { type: 'appendAccept', to, term, match };
  },
  appendReject: ({ bytes, body, to, term }) => {
    const rejected = countAt(bytes, body) as LogIndex | undefined;
    const hint = positionAt(bytes, body + 8);
    if (rejected === undefined || hint === undefined) return undefined;
    return { type: 'appendReject', to, term, rejected, hint };
  },
  heartbeat: ({ bytes, body, to, term }) => {
    const commit = countAt(bytes, body) as LogIndex | undefined;
    const round = countAt(bytes, body + 8);
    if (commit === undefined || round === undefined) return undefined;
    return { type: 'heartbeat', to, term, commit, round };
  },
  heartbeatReply: ({ bytes, body, flag, flags, to, term }) => {
    const round = countAt(bytes, body);
    if (round === undefined) return undefined;
    const spaceLevel = (SPACE_LEVEL.ENOUGH - (flags >> 1)) as SpaceLevel;
    return { type: 'heartbeatReply', to, term, round, isBehind: flag, diskRoom: spaceLevel };
  },
  installSnapshot: ({ bytes, body, end, to, term }) => {
    const meta = metaAt(bytes, body, end);
    return meta && { type: 'installSnapshot', to, term, meta };
  },
  timeoutNow: ({ to, term }) => ({ type: 'timeoutNow', to, term }),
  readIndexRequest: ({ bytes, body, flag, to, term }) => {
    const id = countAt(bytes, body) as ReadId | undefined;
    const mode = flag ? 'lease' : 'linearizable';
    return id === undefined ? undefined : { type: 'readIndexRequest', to, term, id, mode };
  },
  readIndexReply: ({ bytes, body, flag, to, term }) => {
    const id = countAt(bytes, body) as ReadId | undefined;
    const index = countAt(bytes, body + 8) as LogIndex | undefined;
    if (id === undefined || index === undefined) return undefined;
    return { type: 'readIndexReply', to, term, id, index: flag ? index : undefined };
  },
  newerTerm: ({ to, term }) => ({ type: 'newerTerm', to, term }),
  quietRequest: ({ bytes, body, to, term }) => {
    const commit = countAt(bytes, body) as LogIndex | undefined;
    const round = countAt(bytes, body + 8);
    const epoch = countAt(bytes, body + 16);
    if (commit === undefined || round === undefined || epoch === undefined) return undefined;
    return { type: 'quietRequest', to, term, commit, round, epoch };
  },
  quietReply: ({ bytes, body, flag, to, term }) => {
    const round = countAt(bytes, body);
    return round === undefined ? undefined : { type: 'quietReply', to, term, round, isQuiet: flag };
  },
};

function positionAt(bytes: Buffer, at: number): LogPosition | undefined {
  const index = countAt(bytes, at) as LogIndex | undefined;
  const term = countAt(bytes, at + 8) as Term | undefined;
  return index === undefined || term === undefined ? undefined : { index, term };
}

function metaAt(bytes: Buffer, at: number, end: number): SnapshotMeta | undefined {
  const position = positionAt(bytes, at);
  return position && { ...position, config: bytes.subarray(at + SNAPSHOT_HEAD_BYTES, end) };
}

/** Reads a whole number of at least `min`. Returns `undefined` for any other number. */
function countAt(bytes: Buffer, at: number, min = 0): number | undefined {
  const value = bytes.readDoubleLE(at);
  return Number.isSafeInteger(value) && value >= min && !Object.is(value, -0) ? value : undefined;
}

const NAMES: (RaftMessage['type'] | undefined)[] = [];
for (const [name, number] of Object.entries(TYPE)) NAMES[number] = name as RaftMessage['type'];

/** The largest value of the byte with the flags. */
const FLAGS_MAX: Readonly<Record<RaftMessage['type'], number>> = {
  preVoteRequest: 0,
  preVoteReply: 1,
  voteRequest: 1,
  voteReply: 1,
  appendRequest: 1,
  appendAccept: 0,
  appendReject: 0,
  heartbeat: 0,
  heartbeatReply: 5,
  installSnapshot: 0,
  timeoutNow: 0,
  readIndexRequest: 1,
  readIndexReply: 1,
  newerTerm: 0,
  quietRequest: 0,
  quietReply: 1,
};

import type { Brand } from '../base/index.js';

/** A Raft term (Raft dissertation, section 3.3). Every election begins a higher one; 0 is before the first election. */
export type Term = Brand<number, 'Term'>;

/** The position of an entry in the replicated log. The first entry has index 1; 0 stands for the empty log. */
export type LogIndex = Brand<number, 'LogIndex'>;

/**
 * Identifies one membership of one node in one Raft group. It is the index of the log entry that added the member. A
 * node that lost its disk is removed and added again, which gives it another id. So nobody counts on the votes and
 * acknowledgements that it gave before and no longer remembers.
 */
export type MemberId = Brand<number, 'MemberId'>;

/**
 * - `noop`: the first entry of each leader (sections 3.6.2 and 6.4); it has no data
 * - `commands`: commands for the state machine, usually many in one entry
 * - `config`: an encoded `ClusterConfig`
 */
export type EntryType = 'noop' | 'commands' | 'config';

/** An entry of the replicated log. It is immutable: memory, disk and network use the same `data` without a copy. */
export interface LogEntry {
  readonly index: LogIndex;
  readonly term: Term;
  readonly type: EntryType;
  readonly data: Uint8Array;
}

/** The state that must survive a crash in addition to the log (section 3.8). */
export interface HardState {
  readonly term: Term;
  /** The candidate that got this member's vote in `term`. */
  readonly vote: MemberId | undefined;
  /** The commit index when this was written. Later commits may be missing, since they cause no write of their own. */
  readonly commit: LogIndex;
}

/** Identifies a snapshot. It holds the state after the entry at `index`, which has term `term`. */
export interface SnapshotMeta {
  readonly index: LogIndex;
  readonly term: Term;
  /** The encoded `ClusterConfig` that was in force at `index` (section 5.1). */
  readonly config: Uint8Array;
}

export function sameSnapshot(a: SnapshotMeta, b: SnapshotMeta): boolean {
  return a.index === b.index && a.term === b.term && Buffer.compare(a.config, b.config) === 0;
}

/**
 * The bytes of an entry, the same in the log file and in an `appendRequest`, little-endian:
 *
 * ```
 *   u32 data bytes · u8 type · 3 zero bytes · f64 index · f64 term · data
 * ```
 */
export const ENTRY_HEAD_BYTES = 24;

export function entryBytes(entry: LogEntry): number {
  return ENTRY_HEAD_BYTES + entry.data.length;
}

/** Writes the entry at offset `at` and returns the offset after it. */
export function writeEntry(bytes: Buffer, at: number, entry: LogEntry): number {
  writeEntryHead(bytes, at, entry);
  bytes.set(entry.data, at + ENTRY_HEAD_BYTES);
  return at + ENTRY_HEAD_BYTES + entry.data.length;
}

/** Writes the bytes of an entry that precede its data. */
export function writeEntryHead(bytes: Buffer, at: number, entry: LogEntry): void {
  bytes.writeUInt32LE(entry.data.length, at);
  bytes.writeUInt32LE(ENTRY_TYPES.indexOf(entry.type), at + 4);
  bytes.writeDoubleLE(entry.index, at + 8);
  bytes.writeDoubleLE(entry.term, at + 16);
}

/**
 * Reads the entries in `bytes[start, end)`. Returns `undefined` unless they fill it exactly. Their `data` are views of
 * `bytes`, so `bytes` must not change as long as the entries are in use.
 */
export function readEntries(bytes: Buffer, start: number, end: number): LogEntry[] | undefined {
  const entries: LogEntry[] = [];
  let at = start;
  while (at < end) {
    if (at + ENTRY_HEAD_BYTES > end) return undefined;
    const dataStart = at + ENTRY_HEAD_BYTES;
    const dataEnd = dataStart + bytes.readUInt32LE(at);
    const type = ENTRY_TYPES[bytes.readUInt32LE(at + 4)];
    const index = bytes.readDoubleLE(at + 8);
    const term = bytes.readDoubleLE(at + 16);
    if (type === undefined || dataEnd > end || !isCount(index) || !isCount(term)) return undefined;
    entries.push({ index: index as LogIndex, term: term as Term, type, data: bytes.subarray(dataStart, dataEnd) });
    at = dataEnd;
  }
  return entries;
}

function isCount(value: number): boolean {
  return Number.isSafeInteger(value) && value >= 1;
}

const ENTRY_TYPES: readonly EntryType[] = ['noop', 'commands', 'config'];

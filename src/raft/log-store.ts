import type { FlotillaError } from '../base/index.js';
import type { HardState, LogEntry, LogIndex, SnapshotMeta } from './log-entry.js';

/** One write to the log. Its parts become durable together, or in the order snapshot, entries, hard state. */
export interface LogBatch {
  /**
   * The log is replaced. It begins after this snapshot, which is already in the snapshot store, and holds only the
   * `entries` of this batch.
   */
  readonly snapshot: SnapshotMeta | undefined;
  /** Entries to append. They replace all stored entries from the index of the first one on. */
  readonly entries: readonly LogEntry[];
  readonly hardState: HardState | undefined;
}

/** The content of a log store when it was opened. */
export interface StoredLog {
  readonly hardState: HardState | undefined;
  /** The index before the first stored entry. Entries up to `base` are covered by a snapshot; 0 when there are none. */
  readonly base: LogIndex;
  /** Consecutive entries, oldest first. They may begin before the latest snapshot; the core drops those it covers. */
  readonly entries: readonly LogEntry[];
  /**
   * An invalid write was removed from the end of the log. Usually a crash had interrupted it, and nothing of it was acknowledged. But
   * damage to the last durable write looks the same, so the member waits for a leader's entries before it votes. Default false.
   */
  readonly mayLackEntries?: boolean;
}

/**
 * The durable log of one Raft group.
 *
 * Writes are executed in the order of the calls. When the promise of a write resolves, this write and all earlier ones
 * are durable. After a crash, an unfinished write may be there in part, but only as a prefix of its entries, and never
 * without the writes before it.
 *
 * The optional members are those of a log on a disk. A group works without them too.
 */
export interface LogStore {
  /** Must be called once, before any other method. @throws FlotillaError when the log is damaged before its end */
  open(): Promise<StoredLog>;
  /** Rejects when the disk failed. Then neither this batch nor any later one may be acknowledged. */
  append(batch: LogBatch): Promise<void>;
  /** Deletes entries up to `index`, which a durable snapshot covers. The store may keep some of them. */
  compact(index: LogIndex): Promise<void>;
  close(): Promise<void>;
  /** Returns what `open` would, but neither opens nor changes the log. Needed where opening changes it. */
  peek?(): Promise<StoredLog>;
  /** Like `append`, with a callback. `done` is called in the order of the calls, and never before `write` returns. */
  write?(batch: LogBatch, done: (error: FlotillaError | undefined) => void): void;
  /** Frees reserved disk space, as far as possible, so that a snapshot can be written on a full disk. Never rejects. */
  freeSpace?(): Promise<void>;
  /** The free space on the disk. Default: enough. */
  readonly spaceLevel?: SpaceLevel;
  /** Calls `listener` when `spaceLevel` may have changed. */
  onSpaceLevel?(listener: () => void): void;
  /** Calls `listener` after each flush of the log, including the store's own, but not while it allocates space. */
  onProgress?(listener: () => void): void;
}

/**
 * How much space a disk has for log entries. A larger number means more space.
 *
 * - `NONE`: only for what the protocol itself has to write, such as votes and the entries that a leader has accepted
 * - `RESERVE`: also for commands that free space or keep something alive (see `StateMachine.mayUseReserve`)
 * - `ENOUGH`: for everything
 */
export const SPACE_LEVEL = { NONE: 0, RESERVE: 1, ENOUGH: 2 } as const;

export type SpaceLevel = (typeof SPACE_LEVEL)[keyof typeof SPACE_LEVEL];

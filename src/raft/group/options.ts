import type { RaftOptions } from '../core/options.js';

/**
 * When a member acknowledges an entry.
 *
 * - `diskFirst`: when the entry is durable. Acknowledged writes survive a crash of any or all members.
 * - `memFirst`: when the entry is in memory. It is written to the disk later (see {@link FlushPolicy}). UNSAFE:
 *   acknowledged writes are lost when a majority loses power before that. Terms and votes always wait for the disk.
 */
export type PersistenceStrategy = 'diskFirst' | 'memFirst';

/**
 * When entries are written to the disk with `memFirst`. `immediate`: immediately. `batch`: when `threshold` entries are
 * waiting, or `intervalMs` after the first of them. Larger values cause fewer writes, but a power failure loses more.
 */
export type FlushPolicy =
  { readonly type: 'immediate' } | { readonly type: 'batch'; readonly threshold: number; readonly intervalMs: number };

/** How commands are collected into entries. When no entry is in flight, commands never wait for others. */
export interface BatchOptions {
  /** With false, each command has its own entry. */
  readonly enabled: boolean;
  /**
   * Maximum number of commands in one entry. Larger entries cost less per command, but take longer to apply without
   * yielding.
   */
  readonly commandsMax: number;
  /** Maximum size of one entry in bytes. A larger command gets its own entry. */
  readonly bytesMax: number;
  /**
   * While entries are in flight, the next one starts when this many commands are waiting. Smaller values shorten the
   * wait.
   */
  readonly sizeThreshold: number;
  /** While entries are in flight, the next one starts when a command has waited this long, in milliseconds. */
  readonly timeThresholdMs: number;
}

/** How reads share confirmations by the leader. When no confirmation is in progress, reads never wait for others. */
export interface ReadOptions {
  /** While a confirmation is in progress, the next one starts when this many reads are waiting. */
  readonly sizeThreshold: number;
  /** While a confirmation is in progress, the next one starts when a read has waited this long, in milliseconds. */
  readonly timeThresholdMs: number;
}

/**
 * When snapshots are taken, and how many of the entries before them stay in memory. A snapshot also waits until the log
 * has grown by twice the size of the last one, because writing a large state is expensive.
 */
export interface SnapshotOptions {
  /**
   * A snapshot is due after this many payload bytes. Larger values cause fewer snapshots, a larger log and longer
   * restarts.
   */
  readonly logBytes: number;
  /** A snapshot is also due after this many entries. */
  readonly logEntries: number;
  /** Entries that stay in memory although a snapshot covers them, so that slow members do not need a snapshot. */
  readonly keepEntries: number;
  /** Maximum payload bytes of those entries. */
  readonly keepBytes: number;
}

/** Options of one Raft group. */
export interface RaftGroupOptions {
  /** Timeouts and limits of the protocol. */
  readonly raft: RaftOptions;
  readonly persistence: PersistenceStrategy;
  /** Used with `memFirst` only. */
  readonly flush: FlushPolicy;
  readonly batch: BatchOptions;
  readonly read: ReadOptions;
  readonly snapshot: SnapshotOptions;
  /** Maximum size of a command in bytes. Larger ones are rejected with `KV_TOO_LARGE`. */
  readonly commandBytesMax: number;
  /**
   * Maximum bytes of commands that may wait to be proposed; further ones are rejected with `PROPOSALS_FULL`. Each
   * command is charged 128 bytes of overhead.
   */
  readonly queueBytesMax: number;
  /** Maximum number of reads that may wait. Further ones are rejected with `OVERLOADED`. */
  readonly readsMax: number;
  /** The default timeout of commands, read barriers and membership changes, in milliseconds. */
  readonly proposeTimeoutMs: number;
  /** After applying entries for this long, in milliseconds, the group yields to the event loop. */
  readonly applySliceMs: number;
}

import type { LogIndex, SnapshotMeta } from './log-entry.js';

/** A snapshot that is complete and whose checksum is valid. */
export interface StoredSnapshot {
  readonly meta: SnapshotMeta;
  readonly sizeBytes: number;
  /** CRC-32 of the whole snapshot. The receiver of a transfer passes it to `SnapshotDraft.finish`. */
  readonly checksum: number;
}

/** Some bytes of a snapshot. */
export interface SnapshotPart {
  readonly bytes: Uint8Array;
  /** Their CRC-32, if already known. */
  readonly checksum?: number | undefined;
}

/** A snapshot that is being received. It survives a restart, so that an interrupted transfer can be resumed. */
export interface SnapshotDraft {
  readonly meta: SnapshotMeta;
  /** The offset at which the next chunk begins. */
  readonly receivedBytes: number;
  /**
   * Appends a chunk. Resolves when the operating system has it, which is before it is durable.
   *
   * @param checksums the CRC-32 of each 64 KiB of the chunk, which a store may use instead of computing them again
   */
  write(chunk: Uint8Array, checksums?: readonly number[]): Promise<void>;
  /**
   * Checks the draft and turns it into a durable, complete snapshot, which `latest()` may return from then on.
   *
   * @throws FlotillaError when size or checksum differ; the draft has been deleted then
   */
  finish(sizeBytes: number, checksum: number): Promise<StoredSnapshot>;
  /** Closes the file. The received bytes stay for the next `SnapshotStore.draft`. Idempotent. */
  close(): Promise<void>;
  /** Deletes the draft. */
  discard(): Promise<void>;
}

/**
 * The snapshots of one Raft group. A snapshot becomes visible only when it is complete. Older ones stay until `prune`,
 * as a replacement when the newest one turns out to be damaged.
 */
export interface SnapshotStore {
  /**
   * The newest snapshot that is not damaged.
   *
   * @param check `ends` checks only its beginning and end, for a caller that will `read` it next. Default: `whole`
   */
  latest(check?: 'whole' | 'ends'): Promise<StoredSnapshot | undefined>;
  /** Writes a snapshot of this member's own state. Resolves when it is durable. */
  save(meta: SnapshotMeta, chunks: AsyncIterable<Uint8Array>): Promise<StoredSnapshot>;
  /** Reads a snapshot from the offset `fromBytes` on. Its checksums are verified on the way. */
  read(meta: SnapshotMeta, fromBytes?: number): AsyncIterable<Uint8Array>;
  /** Like `read`, but faster for a transfer. Each part is valid only until the next one is asked for. */
  readParts?(meta: SnapshotMeta, fromBytes: number): AsyncIterable<SnapshotPart>;
  /** Starts to receive a snapshot, or resumes an earlier attempt at the same one. */
  draft(meta: SnapshotMeta): Promise<SnapshotDraft>;
  /** Deletes snapshots older than `index`, but never the newest one. */
  prune(index: LogIndex): Promise<void>;
}

import type { Clock, Crc32, Logger, Random } from '../../../base/index.js';
import type { FileSystem } from '../files/file-system.js';

export interface DiskLogStoreOptions {
  /** The directory of the log. It must not contain anything else. */
  readonly files: FileSystem;
  /** The Raft group. A log of another group is refused with `DATA_DIR_FOREIGN`. */
  readonly group: number;
  readonly clock: Clock;
  readonly random: Random;
  readonly logger: Logger;
  /**
   * Size of a segment, which is allocated in advance. The disk holds at least two segments once the first one is half
   * full. Smaller segments need less space, but the log starts a new one more often, which takes about a millisecond.
   */
  readonly segmentBytes: number;
  /** Pause before the next attempt while the disk is full, in milliseconds. Default 1,000. */
  readonly retryMs?: number;
  readonly crc32?: Crc32;
  /** Whether an invalid write was cut off the end of the journal, which may have had records of this log. Default false. */
  readonly wasJournalCut?: boolean;
}

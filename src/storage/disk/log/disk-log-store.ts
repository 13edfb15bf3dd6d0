import {
  assert,
  type Clock,
  Denque,
  FlotillaError,
  LIMITS,
  Listeners,
  type Random,
  type Timer,
} from '../../../base/index.js';
import {
  type LogBatch,
  type LogIndex,
  type LogStore,
  SPACE_LEVEL,
  type SpaceLevel,
  type StoredLog,
} from '../../../raft/index.js';
import { queueMicrotask, systemCrc32 } from '../../../system/index.js';
import { RECORD_HEAD_BYTES } from '../../wal/record.js';
import type { SegmentCatalog } from '../../wal/segment-catalog.js';
import { segmentName } from '../../wal/segment-header.js';
import { type Chunk, LogWriter } from '../../wal/writer.js';
import { diskError, isDiskFull } from '../errors.js';
import { type DiskFile, type FileSystem, toPromise } from '../files/file-system.js';
import { checkNewestSegment, markNewestSegment } from './newest-segment.js';
import { type LogSource, readSegments, reopenSegment } from './recover-segments.js';
import { RecycledSegments, SpareSegment, segmentsAmong } from './spare-segment.js';

export interface DiskLogStoreOptions extends LogSource {
  readonly random: Random;
  /**
   * Size of a segment, which is allocated in advance. The disk holds at least two segments once the first one is half
   * full. Smaller segments need less space, but the log starts a new one more often, which takes about a millisecond.
   */
  readonly segmentBytes: number;
  /** Pause before the next attempt while the disk is full, in milliseconds. Default 1,000. */
  readonly retryMs?: number;
  /**
   * Whether an invalid write was truncated at the end of the journal, which may have had records of this log. Default
   * false.
   */
  readonly wasJournalTruncated?: boolean;
}

/** Called when a batch is durable, or with the error that prevented it. */
export type Appended = (error: FlotillaError | undefined) => void;

/**
 * The write-ahead log on a disk, with group commit: only one write is in progress at a time, and the batches that
 * arrive meanwhile go into the next one together.
 *
 * After a failed write or fsync, all writes fail with `DISK_FAILED`. The kernel may have dropped the failed pages, and
 * may report success when the fsync is retried (Rebello et al., "Can applications recover from fsync failures?", USENIX
 * ATC 2020).
 *
 * A full disk is only a transient error. The file of the next segment is allocated by the first write that ends in the
 * second half of the current one. If that fails, the rest of the current segment is the reserve (see `spaceLevel`).
 * Large batches can use that up at once, so it is extended once by a small segment. After that, batches wait. The
 * allocation is retried until it succeeds.
 */
export class DiskLogStore implements LogStore {
  private readonly options: DiskLogStoreOptions;
  private readonly files: FileSystem;
  private readonly segmentBytes: number;
  private readonly recycled: RecycledSegments;
  private readonly spare: SpareSegment;
  private readonly sealTimer: SealTimer;
  private readonly queue = new Denque<QueuedAppend>();
  private readonly spaceListeners = new Listeners();
  private readonly progressListeners = new Listeners();
  private catalog: SegmentCatalog | undefined;
  private writer: LogWriter | undefined;
  private file: DiskFile | undefined;
  /** Callbacks of the batches in the chunk that is being written. */
  private inFlightCallbacks: Appended[] = [];
  /** Callbacks of the batches in the next chunk. */
  private pendingCallbacks: Appended[] = [];
  /** Whether a batch in the chunk that is being written replaces the log by a snapshot. */
  private inFlightHasSnapshot = false;
  /** Whether a batch in the next chunk does so. */
  private pendingHasSnapshot = false;
  /** The chunk that is being written. It stays here while the disk is full, and is written again. */
  private chunk: Chunk | undefined;
  private isWriting = false;
  private isRolling = false;
  private isPreparing = false;
  /** Another segment could not be allocated. */
  private full = false;
  /** The current segment extends the reserve. */
  private isExtended = false;
  private nextSegmentBytes: number;
  /** Not even the current segment can be written to, on a copy-on-write file system. */
  private isBlocked = false;
  private failure: FlotillaError | undefined;
  private retryTimer: Timer | undefined;
  private onIdle: (() => void) | undefined;

  constructor(options: DiskLogStoreOptions) {
    this.options = options;
    this.files = options.files;
    this.segmentBytes = options.segmentBytes;
    this.nextSegmentBytes = this.bounded(0);
    const { files, clock } = options;
    this.recycled = new RecycledSegments({ files, clock, segmentBytes: this.segmentBytes });
    this.spare = new SpareSegment(files, this.recycled, () => this.isRolling);
    this.sealTimer = new SealTimer(clock, () => this.seal());
  }

  /**
   * The free space on the disk. When another segment cannot be allocated, the rest of the current one is the reserve.
   * Its end is kept for votes and accepted entries, so that the disk cannot stop elections.
   */
  get spaceLevel(): SpaceLevel {
    if (!this.full) return SPACE_LEVEL.ENOUGH;
    const { writer } = this;
    const isUsedUp = writer === undefined || writer.leftBytes < writer.segmentBytes / RESERVE_DIVISOR;
    return isUsedUp || this.isBlocked ? SPACE_LEVEL.NONE : SPACE_LEVEL.RESERVE;
  }

  onSpaceLevel(listener: () => void): void {
    this.spaceListeners.add(listener);
  }

  onProgress(listener: () => void): void {
    this.progressListeners.add(listener);
  }

  /** @throws FlotillaError `LOG_CORRUPT`, `DATA_DIR_FOREIGN`, `DISK_FAILED`, `DISK_FULL` */
  async open(): Promise<StoredLog> {
    assert(this.writer === undefined, 'one open');
    try {
      const names = await this.files.list();
      const segments = segmentsAmong(names);
      const recovered = await readSegments(segments, this.options);
      checkNewestSegment(this.files.path, names, recovered.start.segment);
      const last = segments.at(-1)?.name;
      if (last !== undefined) this.file = await reopenSegment(last, recovered, this.options);
      this.catalog = recovered.catalog;
      this.writer = new LogWriter(recovered.start, systemCrc32);
      this.nextSegmentBytes = this.bounded(2 * this.writer.segmentBytes);
      await this.spare.removeUnfinished();
      await this.recycled.adopt(names);
      if (last === undefined) await this.roll(EMPTY_BATCH);
      // An offline command may never sync the directory again.
      else if (await markNewestSegment(this.files, this.writer)) await this.files.syncDirectory();
      if ((recovered.unconfirmed?.bytes.length ?? 0) > RECORD_HEAD_BYTES) this.sealTimer.noteWrite();
      const wasTruncated = recovered.tornTail !== undefined || this.options.wasJournalTruncated === true;
      return wasTruncated ? { ...recovered.stored, mayLackEntries: true } : recovered.stored;
    } catch (error) {
      await this.closeFiles().catch(nothing);
      throw diskError(error, this.files.path);
    }
  }

  /** @throws as {@link open} */
  async peek(): Promise<StoredLog> {
    try {
      const names = await this.files.list();
      const { start, stored } = await readSegments(segmentsAmong(names), this.options);
      checkNewestSegment(this.files.path, names, start.segment);
      return stored;
    } catch (error) {
      throw diskError(error, this.files.path);
    }
  }

  append(batch: LogBatch): Promise<void> {
    return new Promise((resolve, reject) => {
      this.write(batch, (error) => (error === undefined ? resolve() : reject(error)));
    });
  }

  /** Like `append`, without a promise. `done` is called after this returns, in the order of the writes. */
  write(batch: LogBatch, done: Appended): void {
    const { failure } = this;
    if (failure !== undefined) queueMicrotask(() => done(failure));
    else {
      this.queue.push({ batch, done });
      this.pump();
    }
  }

  async compact(index: LogIndex): Promise<void> {
    const { catalog, writer } = this;
    assert(catalog !== undefined && writer !== undefined, 'an open log');
    writer.terms.compact(index);
    // Called without segments too, since an earlier compaction may have failed and left some.
    await this.recycled.release(catalog.removeUpTo(index));
    if (this.full) this.prepareSpare();
  }

  /** Removes the recycled segments. Never rejects. */
  freeSpace(): Promise<void> {
    return this.recycled.removeFiles().catch(nothing);
  }

  /** Closes the log after all batches are written, or immediately when the disk is full or has failed. */
  async close(): Promise<void> {
    await this.settle();
    this.retryTimer?.cancel();
    this.sealTimer.stop();
    const { writer, file } = this;
    if (writer !== undefined && file !== undefined && this.failure === undefined && writer.isIdle && writer.fitsSeal) {
      writer.addSeal();
      const { bytes, position } = writer.nextChunk();
      await toPromise((done) => file.writeDurably(bytes, position, done)).catch(nothing);
    }
    this.fail(new FlotillaError('CLOSED', 'the log is closed'));
    await this.closeFiles();
  }

  private async closeFiles(): Promise<void> {
    const { file } = this;
    this.file = undefined;
    try {
      await file?.close();
    } finally {
      await this.recycled.close();
      await this.spare.close();
    }
  }

  /**
   * Writes a seal record, which proves the last write durable. A write that is in progress does that too, and a full
   * disk needs its reserve for other things.
   */
  private seal(): void {
    const { writer } = this;
    if (writer === undefined || this.failure !== undefined || this.isRolling || this.full) return;
    if (!writer.isIdle || !writer.fitsSeal || this.pendingCallbacks.length > 0 || this.chunk !== undefined) return;
    writer.addSeal();
    this.flush(writer);
  }

  /** Moves queued batches to the next chunk, and starts the next write if none is in progress. */
  private pump(): void {
    const { writer, failure } = this;
    if (writer === undefined || failure !== undefined || this.isRolling) return;
    this.encodeQueued(writer);
    if (this.chunk !== undefined) return;
    const next = this.queue.peekFront();
    if (this.pendingCallbacks.length > 0) this.flush(writer);
    else if (next !== undefined) void this.rollFor(next.batch);
    else this.onIdle?.();
  }

  private encodeQueued(writer: LogWriter): void {
    for (;;) {
      const next = this.queue.peekFront();
      if (next === undefined || !writer.fits(next.batch)) return;
      if (writer.pendingBytes >= LIMITS.walFlushBytes) return;
      this.queue.shift();
      if (next.batch.snapshot !== undefined) this.pendingHasSnapshot = true;
      writer.add(next.batch);
      this.catalog?.noteEntries(writer.terms.last);
      this.pendingCallbacks.push(next.done);
    }
  }

  private flush(writer: LogWriter): void {
    const free = this.inFlightCallbacks;
    this.inFlightCallbacks = this.pendingCallbacks;
    this.pendingCallbacks = free;
    this.inFlightHasSnapshot = this.pendingHasSnapshot;
    this.pendingHasSnapshot = false;
    this.chunk = writer.nextChunk();
    this.writeChunk();
    if (this.chunk.position + this.chunk.bytes.length > writer.segmentBytes / 2) this.prepareSpare();
  }

  private writeChunk(): void {
    const { chunk, file } = this;
    if (chunk === undefined || file === undefined || this.isWriting || this.failure !== undefined) return;
    this.isWriting = true;
    file.writeDurably(chunk.bytes, chunk.position, this.onChunkWritten);
  }

  private readonly onChunkWritten = (error: Error | undefined): void => {
    this.isWriting = false;
    if (isDiskFull(error)) {
      // A copy-on-write file system needs space even to overwrite a file. The same chunk is written again later, so a
      // later success covers all of its bytes.
      this.isBlocked = true;
      this.waitForSpace();
      this.onIdle?.();
    } else if (error !== undefined) {
      this.fail(diskError(error, this.files.path));
      this.onIdle?.();
    } else this.finishChunk();
  };

  private finishChunk(): void {
    this.chunk = undefined;
    this.isBlocked = false;
    this.writer?.onChunkDurable();
    if (this.spare.sizeBytes > 0) this.setFull(false);
    if (this.inFlightHasSnapshot) this.catalog?.noteSnapshot();
    this.progressListeners.emit();
    const completed = this.inFlightCallbacks.splice(0);
    if (completed.length > 0) this.sealTimer.noteWrite();
    // The next write starts before the callbacks, so that the disk does not wait for the work that they cause.
    this.pump();
    for (const done of completed) done(undefined);
  }

  /** Starts a new segment for a batch that does not fit into the current one. All chunks must be durable. */
  private async rollFor(batch: LogBatch): Promise<void> {
    this.isRolling = true;
    const error = await this.roll(batch).catch((thrown: unknown) => thrown);
    this.isRolling = false;
    if (error === undefined) this.pump();
    else if (isDiskFull(error)) this.waitForSpace();
    else this.fail(diskError(error, this.files.path));
    if (error !== undefined) this.onIdle?.();
  }

  private async roll(batch: LogBatch): Promise<void> {
    const writer = this.writer as LogWriter;
    // Filling the file with zeros does not count as progress, so that a leader steps down when it takes too long.
    try {
      await this.spare.prepare(writer.segmentBytesFor(batch, this.nextSegmentBytes));
      this.setFull(false);
      this.isExtended = false;
      this.nextSegmentBytes = this.bounded(2 * this.spare.sizeBytes);
    } catch (error) {
      if (!isDiskFull(error) || this.isExtended) throw error;
      // The waiting batches must leave some of the extension to commands, so that data can still be deleted.
      const waitingBytes = this.queue.toArray().reduce((sum, each) => sum + writer.segmentBytesFor(each.batch, 0), 0);
      await this.spare.prepare(Math.ceil(waitingBytes / (1 - 1 / RESERVE_DIVISOR)) + this.bounded(0));
      this.isExtended = true;
      this.setFull(true);
    }
    const incarnation = this.options.random.int(2 ** 32);
    const head = writer.roll({ group: this.options.group, incarnation, sizeBytes: this.spare.sizeBytes });
    const before = this.file;
    try {
      this.file = await this.spare.activate(head, segmentName(writer.sequence), () => this.progressListeners.emit());
    } catch (error) {
      // The writer has moved to the new segment, and the file may have been renamed or not. Even a full disk is
      // therefore a permanent error here.
      throw new FlotillaError('DISK_FAILED', `${this.files.path}: cannot start a new segment: ${String(error)}`, {
        cause: error,
      });
    }
    this.catalog?.add(writer.sequence, writer.segmentBytes);
    await before?.close();
    await markNewestSegment(this.files, writer);
    if (!this.isExtended) return;
    this.waitForSpace();
    this.spaceListeners.emit();
  }

  /** Segments double their size up to `segmentBytes`, so that a thousand logs with a few entries each need little space. */
  private bounded(sizeBytes: number): number {
    return Math.min(Math.max(FIRST_SEGMENT_BYTES, Math.floor(sizeBytes)), this.segmentBytes);
  }

  /** Allocates the file of the next segment in the background. */
  private prepareSpare(): void {
    if (this.isPreparing || this.isRolling || this.failure !== undefined || this.spare.sizeBytes > 0) return;
    this.isPreparing = true;
    // A file that is too small for the waiting batch would report free space although the log stays blocked.
    const batch = this.queue.peekFront()?.batch ?? EMPTY_BATCH;
    this.spare
      .prepare((this.writer as LogWriter).segmentBytesFor(batch, this.nextSegmentBytes))
      .then(
        () => this.setFull(false),
        (error: unknown) => (isDiskFull(error) ? this.waitForSpace() : this.fail(diskError(error, this.files.path))),
      )
      .finally(() => {
        this.isPreparing = false;
        this.pump();
      });
  }

  private waitForSpace(): void {
    this.setFull(true);
    void this.freeSpace(); // the recycled files were too small or too few, but their space may be enough
    // No snapshot can release the only segment, so the next one has to fit into the space that there is.
    if (this.catalog?.length === 1) this.nextSegmentBytes = this.bounded(this.nextSegmentBytes / 2);
    this.retryTimer?.cancel();
    if (this.failure !== undefined) return;
    const retry = () => {
      this.writeChunk();
      const isIdle = this.chunk === undefined && !this.isRolling && this.queue.length === 0;
      if (isIdle && !this.isExtended && this.spaceLevel === SPACE_LEVEL.NONE) void this.rollFor(EMPTY_BATCH);
      this.prepareSpare();
      this.pump();
    };
    this.retryTimer = this.options.clock.setTimer(this.options.retryMs ?? RETRY_MS, retry, { unref: true });
  }

  private setFull(isFull: boolean): void {
    if (this.full === isFull) return;
    this.full = isFull;
    const { logger } = this.options;
    const path = this.files.path;
    if (isFull) logger.error({ path }, 'the disk is full: free some space; until then only a small reserve is left');
    else logger.info({ path }, 'the disk has space again');
    if (!isFull) this.sealTimer.noteWrite();
    this.spaceListeners.emit();
  }

  private fail(failure: FlotillaError): void {
    if (this.failure !== undefined) return;
    this.failure = failure;
    this.sealTimer.stop();
    this.chunk = undefined;
    const rejected = [...this.inFlightCallbacks.splice(0), ...this.pendingCallbacks.splice(0)];
    for (let next = this.queue.shift(); next !== undefined; next = this.queue.shift()) rejected.push(next.done);
    for (const done of rejected) done(failure);
  }

  private settle(): Promise<void> {
    return new Promise((resolve) => {
      const isDone = () => !this.isWriting && !this.isRolling;
      this.onIdle = () => {
        if (isDone()) resolve();
      };
      const hasWork = this.queue.length > 0 || this.chunk !== undefined;
      if (isDone() && (!hasWork || this.full || this.failure !== undefined)) resolve();
    });
  }
}

interface QueuedAppend {
  readonly batch: LogBatch;
  readonly done: Appended;
}

function nothing(): undefined {
  return undefined;
}

/**
 * Decides when to seal a log: half a second to a second after its last write.
 *
 * Only a later record proves that a write was durable. Without one, recovery mistakes damage to the last write for an
 * unfinished write and removes it, although it may have been acknowledged (Alagappan et al., "Protocol-Aware Recovery
 * for Consensus-Based Storage", FAST 2018). The last write of an idle log would stay at risk forever.
 */
class SealTimer {
  private readonly clock: Clock;
  private readonly seal: () => void;
  private timer: Timer | undefined;
  private wasWritten = false;

  constructor(clock: Clock, seal: () => void) {
    this.clock = clock;
    this.seal = seal;
  }

  /** Call this after each write that is not a seal. A busy log sets two timers a second. */
  noteWrite(): void {
    if (this.timer !== undefined) this.wasWritten = true;
    else this.timer = this.clock.setTimer(IDLE_MS, this.check, { unref: true });
  }

  stop(): void {
    this.timer?.cancel();
    this.timer = undefined;
  }

  private readonly check = (): void => {
    const { wasWritten } = this;
    this.timer = undefined;
    this.wasWritten = false;
    if (wasWritten) this.noteWrite();
    else this.seal();
  };
}

const EMPTY_BATCH: LogBatch = { snapshot: undefined, entries: [], hardState: undefined };
const RETRY_MS = 1_000;
const FIRST_SEGMENT_BYTES = 256 * 1024;
/** The last 1/8 of a segment is not available to commands. */
const RESERVE_DIVISOR = 8;

const IDLE_MS = 500;

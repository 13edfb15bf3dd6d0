import { type Clock, Denque, type Timer } from '../../../base/index.js';
import type { SegmentFile } from '../../wal/segment-catalog.js';
import { segmentName, segmentSequence } from '../../wal/segment-header.js';
import { isDiskFull, isMissing } from '../errors.js';
import { createDurably, type DiskFile, type FileSystem, sizeOf, toPromise } from '../files/file-system.js';

/**
 * Prepares the file for the next segment of a log: a recycled segment if there is one, else a new file full of zeros.
 * All its blocks are allocated and synced in advance. Writes to it therefore cannot run out of space, and they change
 * no metadata of the file, which makes them sync about twice as fast as writes that extend a file.
 */
export class SpareSegment {
  private readonly files: FileSystem;
  private readonly recycled: RecycledSegments;
  private readonly isAwaited: () => boolean;
  private ready: ReadyFile | undefined;
  private preparing: Promise<void> | undefined;
  private hasHeadroom = false;

  /** @param isAwaited whether writes of the log are waiting for the file */
  constructor(files: FileSystem, recycled: RecycledSegments, isAwaited: () => boolean) {
    this.files = files;
    this.recycled = recycled;
    this.isAwaited = isAwaited;
  }

  /** Size of the prepared file, or 0 when there is none. */
  get sizeBytes(): number {
    return this.ready?.sizeBytes ?? 0;
  }

  /**
   * Prepares a file of at least `sizeBytes`, or waits for a preparation that is in progress. Rejects with the error of
   * the disk. When the disk is full, the unfinished file is removed, so that it does not use up the last space.
   */
  async prepare(sizeBytes: number): Promise<void> {
    // There must be no `await` between this check and the next preparation. Two concurrent preparations would write
    // zeros to the same file, even after it has become a segment.
    while (this.preparing !== undefined) await this.preparing;
    if (this.sizeBytes >= sizeBytes) return;
    this.preparing = this.make(sizeBytes);
    try {
      await this.preparing;
    } finally {
      this.preparing = undefined;
    }
  }

  /**
   * Writes `head` to the beginning of the prepared file and renames it to `name`. Resolves when both are durable.
   *
   * @param onFlushed called after each of the two flushes
   */
  async activate(head: Uint8Array, name: string, onFlushed: () => void): Promise<DiskFile> {
    const { ready } = this;
    if (ready === undefined) throw new Error('expected: a prepared segment');
    await toPromise((done) => ready.file.writeDurably(head, 0, done));
    onFlushed();
    await this.files.rename(ready.name, name);
    await this.files.syncDirectory();
    onFlushed();
    this.ready = undefined;
    return ready.file;
  }

  /** Removes a file that an earlier process left unfinished: not all of its blocks may be allocated. */
  async removeUnfinished(): Promise<void> {
    await this.files.remove(SPARE_NAME);
  }

  /** Removes the prepared file, unless it is a recycled segment, which the next process can use. */
  async close(): Promise<void> {
    await this.preparing?.catch(ignore);
    await this.release();
    await this.files.remove(SPARE_NAME);
  }

  private async make(sizeBytes: number): Promise<void> {
    await this.release();
    this.ready = (await this.recycled.reuse(sizeBytes)) ?? (await this.createZeroed(sizeBytes));
  }

  private async release(): Promise<void> {
    const { ready } = this;
    this.ready = undefined;
    if (ready === undefined) return;
    await ready.file.close();
    this.recycled.returnUnused(ready);
  }

  private async createZeroed(sizeBytes: number): Promise<ReadyFile> {
    const file = await this.files.create(SPARE_NAME);
    try {
      let at = 0;
      for (; sizeBytes - at > ZEROS.length && !this.isAwaited(); at += ZEROS.length) {
        // Each part is fsynced separately. A single fsync at the end would delay the log's own writes twice as long.
        await toPromise((done) => file.writeDurably(ZEROS, at, done));
      }
      // When the log waits, the rest takes one flush instead of dozens. A buffer that is only read occupies no memory.
      await toPromise((done) => file.write(Buffer.alloc(sizeBytes - at), at, done));
      await toPromise((done) => file.sync(done));
      // A log that waits makes do with the headroom that it has.
      if (!this.hasHeadroom || !this.isAwaited())
        await createDurably(this.files, HEADROOM_NAME, ZEROS.subarray(0, sizeBytes / HEADROOM_DIVISOR));
      this.hasHeadroom = true;
    } catch (error) {
      this.hasHeadroom = false;
      await file.close().catch(ignore);
      if (isDiskFull(error))
        for (const name of [SPARE_NAME, HEADROOM_NAME]) await this.files.remove(name).catch(ignore);
      throw error;
    }
    return { file, name: SPARE_NAME, sizeBytes };
  }
}

/** The segments of a log among the files of its directory, in order. */
export function segmentsAmong(
  names: readonly string[],
): readonly { readonly name: string; readonly sequence: number }[] {
  return names
    .flatMap((name) => {
      const sequence = segmentSequence(name);
      return sequence === undefined ? [] : [{ name, sequence }];
    })
    .sort((a, b) => a.sequence - b.sequence);
}

/** The files in a log's directory that are prepared or recycled for future segments. */
export function sparesAmong(names: readonly string[]): readonly string[] {
  return names.filter((name) => name === SPARE_NAME || isRecycledName(name));
}

function ignore(): void {}

interface RecycledSegmentsOptions {
  readonly files: FileSystem;
  readonly clock: Clock;
  /** Size of the files. Files of another size are removed. */
  readonly segmentBytes: number;
}

/** A file that can become a segment. */
interface ReadyFile {
  readonly file: DiskFile;
  readonly name: string;
  readonly sizeBytes: number;
}

/**
 * Keeps the files of segments that a log no longer needs, for its next segments. Their blocks are allocated already,
 * which saves filling a new file with zeros: 64 MiB, as much as the log itself writes. Their old records do no harm,
 * because the records of each segment have a different mark.
 *
 * A file is renamed first, and nothing is written to it before the new name is durable. Otherwise, after a crash, an
 * old segment could reappear under its old name with the content of a new one.
 *
 * There are at most {@link RECYCLED_MAX} files, and all are removed when none was used for {@link IDLE_MS}. The files
 * stay when the process exits, so that the next one can use them. They may be deleted by hand while no process runs.
 */
export class RecycledSegments {
  private readonly options: RecycledSegmentsOptions;
  /** Names of the files that are ready for use. */
  private readonly names = new Denque<string>();
  /**
   * Segments that the log has released, oldest first, whose files still have their old names. A segment stays in this
   * queue until its file is renamed or removed. If it were skipped after an error, the later ones would be removed
   * before it and leave a gap among the segments.
   */
  private readonly released = new Denque<SegmentFile>();
  /** Names of renamed files whose new name is not yet durable. They must not be written to. */
  private readonly renamed: string[] = [];
  private timer: Timer | undefined;
  private wasUsed = false;
  /** Renames and removals are serialized. Otherwise a crash could leave a gap among the segments. */
  private lastChange: Promise<void> = Promise.resolve();
  private isClosed = false;

  constructor(options: RecycledSegmentsOptions) {
    this.options = options;
  }

  /** Takes over the recycled files of an earlier process. `names` are all names in the directory. */
  async adopt(names: readonly string[]): Promise<void> {
    for (const name of names) {
      if (!isRecycledName(name)) continue;
      const sizeBytes = await sizeOf(this.options.files, name).catch((error: unknown) => {
        if (!isMissing(error)) throw error;
      });
      if (sizeBytes === undefined) continue; // it was deleted externally
      if (this.names.length < RECYCLED_MAX && sizeBytes === this.options.segmentBytes) this.names.push(name);
      else await this.options.files.remove(name);
    }
    // The previous process may have exited before it had made the names durable.
    if (this.names.length > 0) await this.options.files.syncDirectory();
    this.scheduleIdleCheck();
  }

  /**
   * Recycles or removes the files of segments that the log no longer needs. `segments` must begin with the oldest, and
   * the files are changed in this order. If a crash undoes some of the changes, the segments that reappear are then the
   * oldest of the log. After an error, the next call continues with the remaining segments.
   */
  release(segments: readonly SegmentFile[]): Promise<void> {
    for (const segment of segments) this.released.push(segment);
    return this.enqueue(() => this.recycleReleased());
  }

  /** Opens a file of at least `sizeBytes` with any content. Returns `undefined` when there is none. */
  async reuse(sizeBytes: number): Promise<ReadyFile | undefined> {
    const { files, segmentBytes } = this.options;
    if (sizeBytes > segmentBytes) return undefined;
    this.wasUsed = true;
    for (let name = this.names.shift(); name !== undefined; name = this.names.shift()) {
      try {
        return { file: await files.open(name), name, sizeBytes: segmentBytes };
      } catch (error) {
        if (!isMissing(error)) throw error; // it was deleted externally
      }
    }
    return undefined;
  }

  /** Takes back a file from `reuse` that did not become a segment. */
  returnUnused({ name }: ReadyFile): void {
    if (isRecycledName(name)) this.names.push(name);
  }

  /** Removes all recycled files, to free their space. */
  removeFiles(): Promise<void> {
    return this.enqueue(() => this.removeAll());
  }

  /** Waits for changes that are in progress, and starts no others. The files stay. */
  async close(): Promise<void> {
    this.isClosed = true;
    await this.lastChange.catch(ignore);
    this.timer?.cancel();
  }

  /** Runs `work` after the earlier changes. Does nothing after `close`: another process may use the directory then. */
  private enqueue(work: () => Promise<void>): Promise<void> {
    if (this.isClosed) return Promise.resolve();
    this.lastChange = this.lastChange.catch(ignore).then(work);
    return this.lastChange;
  }

  private async removeAll(): Promise<void> {
    for (let name = this.names.shift(); name !== undefined; name = this.names.shift()) {
      await this.options.files.remove(name);
    }
    for (let name = this.renamed.shift(); name !== undefined; name = this.renamed.shift()) {
      await this.options.files.remove(name);
    }
  }

  private async recycleReleased(): Promise<void> {
    for (let oldest = this.released.peekFront(); oldest !== undefined; oldest = this.released.peekFront()) {
      if (!(await this.recycle(oldest))) await this.options.files.remove(segmentName(oldest.sequence));
      this.released.shift();
    }
    if (this.renamed.length === 0) return;
    await this.options.files.syncDirectory();
    for (const name of this.renamed.splice(0)) this.names.push(name);
    this.scheduleIdleCheck();
  }

  /** Renames the file of a segment. Returns false when the file should be removed instead. */
  private async recycle({ sequence, sizeBytes }: SegmentFile): Promise<boolean> {
    const { files, segmentBytes } = this.options;
    if (sizeBytes !== segmentBytes || this.names.length + this.renamed.length >= RECYCLED_MAX) return false;
    const name = recycledName(sequence);
    try {
      await files.rename(segmentName(sequence), name);
    } catch {
      return false; // if the removal fails too, its error is reported
    }
    this.renamed.push(name);
    return true;
  }

  /** Schedules the next check whether the files are still in use. */
  private scheduleIdleCheck(): void {
    if (this.names.length === 0 || this.isClosed) return;
    this.timer ??= this.options.clock.setTimer(IDLE_MS, () => this.checkIdle(), { unref: true });
  }

  private checkIdle(): void {
    this.timer = undefined;
    if (!this.wasUsed) void this.removeFiles().catch(ignore);
    this.wasUsed = false;
    this.scheduleIdleCheck();
  }
}

function isRecycledName(name: string): boolean {
  return NAME.test(name);
}

/** Names of recycled files sort in the order of the sequence, and differ from those of segments. */
function recycledName(sequence: number): string {
  return `recycled-${segmentName(sequence)}`.replace(/wal$/, 'tmp');
}

const SPARE_NAME = 'spare.tmp';
/**
 * Holds space for a snapshot, without which a log cannot release its segments. A new segment must leave space for this
 * file, which is removed when the disk is full.
 */
const HEADROOM_NAME = 'headroom.tmp';
const HEADROOM_DIVISOR = 8;
const ZEROS = Buffer.alloc(1024 * 1024);

const NAME = /^recycled-\d{16}\.tmp$/;
/**
 * Largest number of recycled files. More of them occupy more space after the log was long. With fewer, new files have
 * to be filled with zeros when there are many segments between two snapshots.
 */
const RECYCLED_MAX = 8;
const IDLE_MS = 10 * 60_000;

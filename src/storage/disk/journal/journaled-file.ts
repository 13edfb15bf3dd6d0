import { assert } from '../../../base/index.js';
import { type DiskFile, type Done, toPromise } from '../files/file-system.js';
import type { Chunk, ChunkFile, SegmentPlace } from '../log/chunk-file.js';

/** What a {@link JournaledFile} needs of its journal. */
export interface JournalHost {
  submit(file: JournaledFile, chunk: Chunk, done: Done): void;
  /** The file was closed, but lacks records that only the journal has. */
  abandon(file: JournaledFile): void;
}

/**
 * The file of a segment whose last records may be in the journal only. They stay in memory too, and the next write to the file
 * contains them. So the file never has a gap:
 *
 * ```
 *   file      AAAABBBB
 *   journal           CC DDD     `missing`
 *   next write        CCDDDEE
 * ```
 */
export class JournaledFile implements ChunkFile {
  readonly place: SegmentPlace;
  private readonly file: DiskFile;
  private readonly host: JournalHost;
  /** Consecutive records that are durable in the journal, and not in the file. */
  private readonly missing: Buffer[] = [];
  /** The position of the first of them. */
  private missingFrom = 0;
  /** The file is being written. Other writes wait. */
  private isWriting = false;
  /** The last write, before the file is closed. */
  private completing: Promise<void> | undefined;
  private readonly waiting: (() => void)[] = [];

  constructor(file: DiskFile, place: SegmentPlace, host: JournalHost) {
    this.file = file;
    this.place = place;
    this.host = host;
  }

  write(chunk: Chunk, done: Done): void {
    this.host.submit(this, chunk, done);
  }

  /** The chunk is durable in the journal. Its bytes are copied. */
  noteJournaled({ bytes, position, usedBytes }: Chunk): void {
    if (this.missing.length === 0) this.missingFrom = position;
    this.missing.push(Buffer.from(bytes.subarray(0, usedBytes)));
  }

  /** Writes a chunk to the file, after the records that it lacks. */
  put({ bytes, position }: Chunk, done: Done): void {
    this.whenFree(() => {
      if (this.missing.length === 0) this.writeAt(position, bytes, done);
      else {
        const all = Buffer.concat([...this.missing, bytes]);
        assert(
          this.missingFrom + all.length === position + bytes.length,
          'a chunk behind the records that are missing',
        );
        this.writeAt(this.missingFrom, all, done);
      }
    });
  }

  writeInPlace(chunk: Chunk): Promise<void> {
    return toPromise((done) => this.put(chunk, done));
  }

  flush(): Promise<void> {
    // The descriptor of a closed file may be that of another one by now. The journal knows if records are missing for good.
    if (this.completing !== undefined) return this.completing;
    return toPromise((done) =>
      this.whenFree(() => {
        if (this.missing.length === 0) done(undefined);
        else this.writeAt(this.missingFrom, Buffer.concat(this.missing), done);
      }),
    );
  }

  /** Does not reject when the file cannot be completed: the journal has the missing records, and the next process adds them. */
  async close(): Promise<void> {
    this.completing ??= this.flush().catch(() => this.host.abandon(this));
    await this.completing;
    await this.file.close();
  }

  private whenFree(run: () => void): void {
    this.waiting.push(run);
    this.runWaiting();
  }

  private runWaiting(): void {
    while (!this.isWriting) {
      const next = this.waiting.shift();
      if (next === undefined) return;
      next();
    }
  }

  /** Writes all missing records and what follows them. Records that the journal gets meanwhile are missing afterwards. */
  private writeAt(position: number, bytes: Buffer, done: Done): void {
    const count = this.missing.length;
    this.isWriting = true;
    this.file.writeDurably(bytes, position, (error) => {
      this.isWriting = false;
      if (error === undefined) for (const { length } of this.missing.splice(0, count)) this.missingFrom += length;
      this.runWaiting();
      done(error);
    });
  }
}

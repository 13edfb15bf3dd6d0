import { assert, type Crc32, LIMITS, SendBuffer } from '../../base/index.js';
import {
  ENTRY_HEAD_BYTES,
  entryBytes,
  type HardState,
  type LogBatch,
  type LogEntry,
  type LogIndex,
  type SnapshotMeta,
  writeEntry,
} from '../../raft/index.js';
import type { LogTerms } from './log-terms.js';
import { RECORD, RECORD_HEAD_BYTES, type RecordType, recordBytes, sealRecord } from './record.js';
import {
  HARD_STATE_BYTES,
  SNAPSHOT_HEAD_BYTES,
  TRUNCATION_BYTES,
  writeHardState,
  writeSnapshotMeta,
  writeTruncation,
} from './record-bodies.js';
import { encodeSegmentHeader, firstChain, HEADER_BYTES, type SegmentHeader } from './segment-header.js';

/** The state of a log from which a {@link LogWriter} continues. */
export interface WriterStart {
  readonly terms: LogTerms;
  readonly hardState: HardState | undefined;
  /** `undefined` for a log without a segment. Call `roll` before anything else then. */
  readonly segment: WriterSegment | undefined;
}

export interface WriterSegment {
  readonly header: SegmentHeader;
  /** Size of the file. */
  readonly sizeBytes: number;
  /** Offset of the next record. Everything before it is durable. */
  readonly end: number;
  /** The crc of the last record, or of the header when there is none. */
  readonly chain: number;
}

/** Bytes to write to the current segment. */
export interface Chunk {
  readonly bytes: Buffer;
  readonly position: number;
}

/**
 * Encodes batches as the records of a log's segments. It does no I/O: the caller writes the chunks that it returns.
 *
 * ```
 *   while (writer.fits(batch)) writer.add(batch);     at any time, also while a chunk is being written
 *   chunk = writer.nextChunk()                        when the chunk before it is durable; write and fsync it
 *   writer.onChunkDurable()                           when that is done
 *   writer.roll(...)                                  when the next batch does not fit, and all chunks are durable
 * ```
 *
 * A batch never spans two segments. The next segment is started only when the one before it is durable to its end, so
 * an unfinished write can only be at the end of the last segment.
 */
export class LogWriter {
  readonly terms: LogTerms;
  private readonly crc32: Crc32;
  /** Encoded records of the next chunk. */
  private pending = new SendBuffer(BUFFER_BYTES);
  /** The chunk that is being written; empty when there is none. */
  private inFlight = new SendBuffer(BUFFER_BYTES);
  private hardState: HardState | undefined;
  private segment: WriterSegment | undefined;
  private chain: number;
  /** Offset of the `pending` bytes in the segment. Everything before it is durable when they are written. */
  private pendingStart: number;

  constructor(start: WriterStart, crc32: Crc32) {
    this.crc32 = crc32;
    this.terms = start.terms;
    this.hardState = start.hardState;
    this.segment = start.segment;
    this.chain = start.segment?.chain ?? 0;
    this.pendingStart = start.segment?.end ?? 0;
  }

  /** Size of the records for the next chunk. */
  get pendingBytes(): number {
    return this.pending.length;
  }

  /** Whether all records are durable. */
  get isIdle(): boolean {
    return this.pending.length === 0 && this.inFlight.length === 0;
  }

  /** Sequence of the current segment, or 0 when there is none. */
  get sequence(): number {
    return this.segment?.header.sequence ?? 0;
  }

  get segmentBytes(): number {
    return this.segment?.sizeBytes ?? 0;
  }

  /** The bytes of the current segment that are still free. */
  get leftBytes(): number {
    return this.segmentBytes - this.pendingStart - this.pending.length;
  }

  /** Whether the current segment has space for the batch and a seal after it. */
  fits(batch: LogBatch): boolean {
    const end = this.pendingStart + this.pending.length + batchBytes(batch) + RECORD_HEAD_BYTES;
    return this.segment !== undefined && end <= this.segment.sizeBytes;
  }

  /** Encodes a batch for the next chunk. Call `fits` before. */
  add({ snapshot, entries, hardState }: LogBatch): void {
    assert(this.segment !== undefined, 'a segment to write to');
    if (snapshot !== undefined) this.addSnapshot(snapshot);
    const first = entries[0];
    if (first !== undefined && first.index <= this.terms.last) this.addTruncation(first.index);
    let from = 0;
    while (from < entries.length) from = this.addEntries(entries, from);
    if (hardState !== undefined) this.addHardState(hardState);
  }

  /**
   * Whether there is space for a seal. `fits` reserves space for one, but each reopening of the log may add another.
   */
  get fitsSeal(): boolean {
    return this.pendingStart + this.pending.length + recordBytes(0) <= this.segmentBytes;
  }

  /** Adds a record which confirms that everything before it is durable. Requires `isIdle` and `fitsSeal`. */
  addSeal(): void {
    assert(this.isIdle, 'a seal after durable records only');
    assert(this.fitsSeal, 'space for a seal');
    this.endRecord(RECORD.seal, this.beginRecord(0), 0);
  }

  /**
   * Returns the records added so far as one chunk, which the caller writes at `position`. There can be only one chunk
   * at a time, and its bytes stay valid until `onChunkDurable`.
   *
   * The chunk ends with zeros up to the end of a page, and the next chunk overwrites them. If it ended within a page
   * that is not in the page cache, the kernel would have to read that page first.
   */
  nextChunk(): Chunk {
    assert(this.inFlight.length === 0, 'one chunk write in flight');
    const buffer = this.pending;
    this.pending = this.inFlight;
    this.inFlight = buffer;
    const position = this.pendingStart;
    this.pendingStart += buffer.length;
    this.fillPage(buffer);
    return { bytes: buffer.view(buffer.length), position };
  }

  /** Call this when the last chunk is durable. */
  onChunkDurable(): void {
    this.inFlight.consume(this.inFlight.length);
  }

  /** Size for a new segment: `defaultBytes`, or more if the batch needs it. */
  segmentBytesFor(batch: LogBatch, defaultBytes: number): number {
    return Math.max(defaultBytes, HEADER_BYTES + recordBytes(HARD_STATE_BYTES) + batchBytes(batch) + RECORD_HEAD_BYTES);
  }

  /**
   * Starts a new segment and returns its first bytes. The caller writes them durably to the beginning of a file, whose
   * other content does not matter, then gives the file its final name, and only then writes chunks to it.
   *
   * @param incarnation 32 random bits for the first segment of a log. Later segments derive theirs from it, so that no
   * two segments of a log have the same, whichever file they reuse.
   */
  roll(segment: { readonly group: number; readonly incarnation: number; readonly sizeBytes: number }): Buffer {
    assert(this.isIdle, 'a roll when everything is durable');
    const header: SegmentHeader = {
      group: segment.group,
      incarnation: this.nextIncarnation ?? segment.incarnation,
      sequence: this.sequence + 1,
      firstIndex: (this.terms.last + 1) as LogIndex,
      previousTerm: this.terms.lastTerm,
      previousEnd: this.pendingStart,
      previousChain: this.chain,
    };
    this.chain = firstChain(header, this.crc32);
    this.segment = { header, sizeBytes: segment.sizeBytes, end: HEADER_BYTES, chain: this.chain };
    this.pendingStart = HEADER_BYTES;
    if (this.hardState !== undefined) this.addHardState(this.hardState);
    const first = Buffer.concat([encodeSegmentHeader(header, this.crc32), this.nextChunk().bytes]);
    this.onChunkDurable();
    return first;
  }

  private fillPage(buffer: SendBuffer): void {
    const pageEnd = Math.ceil(this.pendingStart / PAGE_BYTES) * PAGE_BYTES;
    const size = Math.min(pageEnd, this.segmentBytes) - this.pendingStart;
    assert(size >= 0, 'records within their segment');
    const at = buffer.reserve(size);
    buffer.bytes.fill(0, at, at + size);
    buffer.commit(size);
  }

  private get nextIncarnation(): number | undefined {
    return this.segment === undefined ? undefined : (this.segment.header.incarnation + INCARNATION_STEP) >>> 0;
  }

  private addSnapshot(meta: SnapshotMeta): void {
    const bodyBytes = SNAPSHOT_HEAD_BYTES + meta.config.length;
    const at = this.beginRecord(bodyBytes);
    writeSnapshotMeta(this.pending.bytes, at + RECORD_HEAD_BYTES, meta);
    this.endRecord(RECORD.snapshot, at, bodyBytes);
    this.terms.reset(meta);
  }

  private addTruncation(from: LogIndex): void {
    const truncation = { from, previousTerm: this.terms.termAt(from - 1) };
    const at = this.beginRecord(TRUNCATION_BYTES);
    writeTruncation(this.pending.bytes, at + RECORD_HEAD_BYTES, truncation);
    this.endRecord(RECORD.truncate, at, TRUNCATION_BYTES);
    this.terms.truncate(truncation);
  }

  /** Adds one record with entries from position `from` on. Returns the position of the first entry after it. */
  private addEntries(entries: readonly LogEntry[], from: number): number {
    const to = recordEnd(entries, from);
    let bodyBytes = 0;
    for (let i = from; i < to; i += 1) bodyBytes += entryBytes(entries[i] as LogEntry);
    const at = this.beginRecord(bodyBytes);
    let position = at + RECORD_HEAD_BYTES;
    for (let i = from; i < to; i += 1) {
      const entry = entries[i] as LogEntry;
      this.terms.append(entry);
      position = writeEntry(this.pending.bytes, position, entry);
    }
    this.endRecord(RECORD.entries, at, bodyBytes);
    return to;
  }

  private addHardState(state: HardState): void {
    const at = this.beginRecord(HARD_STATE_BYTES);
    writeHardState(this.pending.bytes, at + RECORD_HEAD_BYTES, state);
    this.endRecord(RECORD.hardState, at, HARD_STATE_BYTES);
    this.hardState = state;
  }

  private beginRecord(bodyBytes: number): number {
    assert(bodyBytes <= LIMITS.walRecordBytesMax, 'an entry within walRecordBytesMax');
    return this.pending.reserve(recordBytes(bodyBytes));
  }

  private endRecord(type: RecordType, at: number, bodyBytes: number): void {
    assert(this.segment !== undefined, 'a segment to write to');
    const { incarnation } = this.segment.header;
    const offset = this.pendingStart + this.pending.length;
    const fields = { type, bodyBytes, chain: this.chain, synced: this.pendingStart, offset, incarnation };
    this.chain = sealRecord(this.pending.bytes, at, fields, this.crc32);
    this.pending.commit(recordBytes(bodyBytes));
  }
}

/** Upper bound for the size of a batch's records. */
function batchBytes({ snapshot, entries, hardState }: LogBatch): number {
  let bytes = recordBytes(TRUNCATION_BYTES);
  if (snapshot !== undefined) bytes += recordBytes(SNAPSHOT_HEAD_BYTES + snapshot.config.length);
  if (hardState !== undefined) bytes += recordBytes(HARD_STATE_BYTES);
  let from = 0;
  while (from < entries.length) {
    const to = recordEnd(entries, from);
    let bodyBytes = 0;
    for (let i = from; i < to; i += 1) bodyBytes += entryBytes(entries[i] as LogEntry);
    bytes += recordBytes(bodyBytes);
    from = to;
  }
  return bytes;
}

/**
 * Position after the last entry of a record that begins with entry `from`. The record is at most `walRecordBytes` long,
 * unless its first entry is longer.
 */
function recordEnd(entries: readonly LogEntry[], from: number): number {
  let bytes = 0;
  let to = from;
  while (to < entries.length) {
    bytes += ENTRY_HEAD_BYTES + (entries[to] as LogEntry).data.length;
    if (bytes > LIMITS.walRecordBytes && to > from) break;
    to += 1;
  }
  return to;
}

/**
 * Difference between the incarnations of two successive segments. It is odd, so that a number repeats only after 2^32
 * segments, and has many bits set, so that a single flipped bit does not turn one incarnation into the next.
 */
const INCARNATION_STEP = 0x9e37_79b1;
/** Page size of most kernels. With another size, some writes cause a read. */
const PAGE_BYTES = 4096;
/** Initial size of each buffer. Buffers grow to the size of the largest chunk. */
const BUFFER_BYTES = 64 * 1024;

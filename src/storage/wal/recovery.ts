import { type Crc32, FlotillaError, unsupportedFormat } from '../../base/index.js';
import {
  type HardState,
  type LogEntry,
  type LogIndex,
  readEntries,
  type StoredLog,
  type Term,
} from '../../raft/index.js';
import { LogDamage } from './log-damage.js';
import { LogTerms } from './log-terms.js';
import { RECORD, type ReadRecord } from './record.js';
import { readHardState, readSnapshotMeta, readTruncation } from './record-bodies.js';
import { SegmentCatalog } from './segment-catalog.js';
import { decodeSegmentHeader, HEADER_BYTES, SEGMENT_VERSION, type SegmentHeader } from './segment-header.js';
import { type SegmentScan, scanInSteps } from './segment-scan.js';
import type { WriterStart } from './writer.js';

/** The content of a log's segments, and what is needed to continue writing it. */
export interface RecoveredLog {
  readonly stored: StoredLog;
  readonly start: WriterStart;
  readonly catalog: SegmentCatalog;
  /**
   * The part of the last segment with the remains of an unfinished write. `truncateTornTail` overwrites it with zeros
   * before anything else is written. Otherwise the remains would become valid again if the same records were written
   * before them.
   */
  readonly tornTail: { readonly from: number; readonly to: number } | undefined;
  /**
   * The part of the last segment that no later record confirms to be durable. Write the same bytes again, durably,
   * before the node acts on them. If an earlier fsync had failed, the kernel would still return the bytes, but regard
   * them as clean and never write them (Rebello et al., USENIX ATC 2020). They would then be lost in a crash of the
   * machine.
   */
  readonly unconfirmed: { readonly from: number; readonly bytes: Buffer } | undefined;
}

/**
 * Reads a log from its segments. Call `addSegment` for each, in sequence order, then `finish`.
 *
 * Only the last segment may end in an unfinished write. Any other invalid record is damage, and recovery fails. The
 * entries after the damage may have been acknowledged, and without them this member could vote for a leader that lacks
 * them (Raft dissertation, section 3.6.1).
 */
export class LogRecovery {
  private readonly crc32: Crc32;
  private readonly group: number;
  private readonly catalog = new SegmentCatalog();
  private entries: LogEntry[] = [];
  private hardState: HardState | undefined;
  private terms: LogTerms | undefined;
  private lastSegment: LastSegment | undefined;
  private readonly bodies = new BodyCopies();

  constructor(group: number, crc32: Crc32) {
    this.group = group;
    this.crc32 = crc32;
  }

  /**
   * @param file path of the segment, for error messages
   * @param bytes content of the whole file; the result copies what it needs
   * @throws FlotillaError `LOG_CORRUPT`, `DATA_DIR_FOREIGN`, `FORMAT_UNSUPPORTED`
   */
  addSegment(file: string, sequence: number, bytes: Buffer): void {
    for (const _ of this.addInSteps(file, sequence, bytes)) {
      // runs all steps without yielding
    }
  }

  /** Like {@link addSegment}. It yields often, so that the caller can yield to the event loop. */
  *addInSteps(file: string, sequence: number, bytes: Buffer): Generator<void, void, void> {
    const header = this.readHeader(file, sequence, bytes);
    if (this.lastSegment !== undefined) checkEnd(this.lastSegment, header);
    this.terms ??= new LogTerms((header.firstIndex - 1) as LogIndex, header.previousTerm);
    if (header.firstIndex !== this.terms.last + 1 || header.previousTerm !== this.terms.lastTerm) {
      throw new LogDamage(
        file,
        0,
        `the segment begins at entry ${header.firstIndex}, but the previous one ends at ${this.terms.last}`,
      );
    }
    this.catalog.add(sequence, bytes.length);
    const scan = yield* scanInSteps(bytes, header, this.crc32, (record, at) => {
      const fault = this.replay(record, bytes);
      if (fault !== undefined) throw new LogDamage(file, at, fault);
    });
    if (scan.tail === 'damaged') {
      throw new LogDamage(
        file,
        scan.end,
        `a record is corrupt, and the record at ${scan.proofAt} proves that it had been durable`,
      );
    }
    const unconfirmed = { from: scan.syncedTo, bytes: Buffer.from(bytes.subarray(scan.syncedTo, scan.end)) };
    this.lastSegment = { file, header, scan, sizeBytes: bytes.length, unconfirmed };
  }

  finish(): RecoveredLog {
    const { entries, hardState, lastSegment, catalog } = this;
    const terms = this.terms ?? new LogTerms(0 as LogIndex, 0 as Term);
    const stored = { hardState, base: terms.base, entries };
    if (lastSegment === undefined) {
      const start = { terms, hardState, segment: undefined };
      return { stored, start, catalog, tornTail: undefined, unconfirmed: undefined };
    }
    const { scan, header, sizeBytes, unconfirmed } = lastSegment;
    const segment = { header, sizeBytes, end: scan.end, chain: scan.chain };
    const tornTail = scan.tail === 'torn' ? { from: scan.end, to: scan.tornTo } : undefined;
    return { stored, start: { terms, hardState, segment }, catalog, tornTail, unconfirmed };
  }

  private readHeader(file: string, sequence: number, bytes: Buffer): SegmentHeader {
    const header = decodeSegmentHeader(bytes, this.crc32);
    if (header === 'otherVersion') throw otherVersion(file, bytes);
    if (header === 'notASegment' || header === 'damaged') throw new LogDamage(file, 0, 'the header is corrupt');
    if (header.group !== this.group) {
      throw new FlotillaError('DATA_DIR_FOREIGN', `${file} belongs to group ${header.group}, not ${this.group}`);
    }
    if (header.sequence !== sequence) throw new LogDamage(file, 0, `the header names segment ${header.sequence}`);
    return header;
  }

  /** Applies a valid record. Returns a description of the problem when its content is invalid. */
  private replay(record: ReadRecord, segment: Buffer): string | undefined {
    if (record.type === RECORD.seal) return undefined;
    const body = this.bodies.copy(segment, record.bodyStart, record.bodyEnd);
    switch (record.type) {
      case RECORD.entries:
        return this.replayEntries(body);
      case RECORD.hardState:
        this.hardState = readHardState(body) ?? this.hardState;
        return readHardState(body) === undefined ? 'the hard state cannot be read' : undefined;
      case RECORD.snapshot:
        return this.replaySnapshot(body);
      default:
        return this.replayTruncation(body);
    }
  }

  private replayEntries(body: Buffer): string | undefined {
    const entries = readEntries(body, 0, body.length);
    if (entries === undefined || this.terms === undefined) return 'the entries cannot be read';
    for (const entry of entries) {
      const fault = this.terms.problemWith(entry);
      if (fault !== undefined) return fault;
      this.terms.append(entry);
      this.entries.push(entry);
      this.catalog.noteEntries(entry.index);
    }
    return undefined;
  }

  private replaySnapshot(body: Buffer): string | undefined {
    const meta = readSnapshotMeta(body);
    if (meta === undefined) return 'the snapshot marker cannot be read';
    this.entries = [];
    this.terms?.reset(meta);
    this.catalog.noteSnapshot();
    return undefined;
  }

  private replayTruncation(body: Buffer): string | undefined {
    const truncation = readTruncation(body);
    if (truncation === undefined || this.terms === undefined) return 'the truncation cannot be read';
    if (truncation.from > this.terms.last)
      return `a truncation from ${truncation.from} of a log that ends at ${this.terms.last}`;
    this.entries.length = Math.max(0, truncation.from - ((this.entries[0]?.index ?? truncation.from) as number));
    this.terms.truncate(truncation);
    return undefined;
  }
}

/**
 * Copies the bodies of records, many into one block of memory, because allocating memory for each takes longer. Each
 * block is twice as large as the one before, so that a thousand logs with a few entries each need little memory.
 */
class BodyCopies {
  private block = Buffer.alloc(0);
  private used = 0;

  copy(segment: Buffer, from: number, to: number): Buffer {
    const size = to - from;
    if (this.used + size > this.block.length) {
      const blockBytes = Math.min(Math.max(FIRST_BLOCK_BYTES, 2 * this.block.length), BLOCK_BYTES);
      this.block = Buffer.allocUnsafeSlow(Math.max(size, blockBytes));
      this.used = 0;
    }
    const start = this.used;
    this.used += segment.copy(this.block, start, from, to);
    return this.block.subarray(start, this.used);
  }
}

const FIRST_BLOCK_BYTES = 1024;
const BLOCK_BYTES = 512 * 1024;

/** The `FORMAT_UNSUPPORTED` error for an intact segment of another format. */
export function otherVersion(file: string, header: Buffer): FlotillaError {
  return unsupportedFormat(file, header.readUInt8(7), SEGMENT_VERSION);
}

interface LastSegment {
  readonly file: string;
  readonly header: SegmentHeader;
  readonly scan: SegmentScan;
  readonly sizeBytes: number;
  readonly unconfirmed: { readonly from: number; readonly bytes: Buffer };
}

/** Checks that a segment is complete. The header of the next one says where its records ended. */
function checkEnd({ file, header, scan }: LastSegment, next: SegmentHeader): void {
  if (next.sequence !== header.sequence + 1) {
    throw new LogDamage(file, 0, `segment ${header.sequence + 1} is missing: ${next.sequence} comes after this one`);
  }
  if (scan.end < next.previousEnd || next.previousEnd < HEADER_BYTES) {
    throw new LogDamage(
      file,
      scan.end,
      `the segment ends here, but the next segment expects it to end at ${next.previousEnd}`,
    );
  }
  if (scan.end === next.previousEnd && scan.chain !== next.previousChain) {
    throw new LogDamage(file, scan.end, 'the last record is not the one that the next segment follows');
  }
  if (scan.end > next.previousEnd || scan.tail !== 'clean') {
    throw new LogDamage(file, next.previousEnd, 'records follow the end of the segment');
  }
}

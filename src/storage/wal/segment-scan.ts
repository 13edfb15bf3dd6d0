import type { Crc32 } from '../../base/index.js';
import { chainAt, isRecordHead, RECORD, RECORD_HEAD_BYTES, type ReadRecord, readRecord, syncedOf } from './record.js';
import { firstChain, HEADER_BYTES, type SegmentHeader } from './segment-header.js';

/** The result of reading the records of a segment. */
export interface SegmentScan {
  /** End of the valid records that form a chain from the header on. */
  readonly end: number;
  /** The crc of the last of these records, or of the header when there is none. */
  readonly chain: number;
  /**
   * What follows these records:
   * - `clean`: no record header of this segment follows. There may be zeros, records of an earlier segment in the same
   *   file, or the remains of a write that left no header.
   * - `torn`: an invalid write at the end, which no later record proves to have been durable. Usually a crash
   *   interrupted it. Damage to the last durable write looks the same.
   * - `damaged`: bytes that had been durable and have changed since.
   */
  readonly tail: 'clean' | 'torn' | 'damaged';
  /** Everything before this offset was durable when the last record was written. */
  readonly syncedTo: number;
  /** Offset of the later record that proves the damage. */
  readonly proofAt: number | undefined;
  /** End of the last record header that follows, complete record or not. Equal to `end` when there is none. */
  readonly tornTo: number;
}

/**
 * Reads the records of a segment in order and calls `visit` for each. `visit` may throw if it finds the content
 * invalid.
 *
 * After a crash, any part of the last write may be on the disk, in any order. A valid record after an invalid one
 * therefore does not prove damage on its own. But a write starts only when the one before is durable, and each record
 * stores the durable offset. An invalid region is thus damaged exactly when a later valid record shows that it was
 * durable.
 */
export function scanSegment(...parameters: Parameters<typeof scanInSteps>): SegmentScan {
  const steps = scanInSteps(...parameters);
  for (;;) {
    const step = steps.next();
    if (step.done === true) return step.value;
  }
}

/** Like {@link scanSegment}. It yields often, so that the caller can yield to the event loop. */
export function* scanInSteps(
  segment: Buffer,
  header: SegmentHeader,
  crc32: Crc32,
  visit: (record: ReadRecord, at: number) => void,
): Generator<void, SegmentScan, void> {
  const { incarnation } = header;
  let end = HEADER_BYTES;
  let chain = firstChain(header, crc32);
  let provenTo = HEADER_BYTES;
  let stepEnd = STEP_BYTES;
  for (;;) {
    const record = readRecord(segment, end, incarnation, crc32);
    if (record === undefined || record.chain !== chain || !isKnown(record.type)) break;
    visit(record, end);
    chain = record.crc;
    end = record.end;
    provenTo = record.synced;
    if (end < stepEnd) continue;
    stepEnd = end + STEP_BYTES;
    yield;
  }
  const tail = yield* readTail(segment, end, incarnation, crc32);
  // If the damage is in the mark of the last record, only its position in the chain shows that it is one.
  const isTorn = tail.tail === 'clean' && chainAt(segment, end) === chain;
  return { end, chain, syncedTo: provenTo, ...tail, ...(isTorn && { tail: 'torn', tornTo: end + RECORD_HEAD_BYTES }) };
}

/**
 * Examines the bytes after the valid records. Only headers with the mark of this incarnation count. Old records thus
 * cost one comparison every 8 bytes and no checksum, and a used file of 64 MiB is read in 10 to 20 ms, about as fast as
 * zeros.
 *
 * An unfinished write that left no header is not noticed. It does no harm, because the rest of it can become valid only
 * if the same bytes are written again.
 */
function* readTail(
  segment: Buffer,
  end: number,
  incarnation: number,
  crc32: Crc32,
): Generator<void, Pick<SegmentScan, 'tail' | 'proofAt' | 'tornTo'>, void> {
  const view = new DataView(segment.buffer, segment.byteOffset, segment.byteLength);
  const last = segment.length - RECORD_HEAD_BYTES;
  let tornTo = end;
  let at = end;
  while (at <= last) {
    at = skipToHead(view, at, last, incarnation);
    if (at <= last && isRecordHead(view, at, incarnation)) {
      tornTo = at + RECORD_HEAD_BYTES;
      if (provesDamage(segment, at, end, incarnation, crc32)) return { tail: 'damaged', proofAt: at, tornTo };
      at += 8;
    }
    yield;
  }
  return { tail: tornTo === end ? 'clean' : 'torn', proofAt: undefined, tornTo };
}

/**
 * Returns the offset of the next record header, or the end of this step if it contains none. V8 optimises this function
 * after a few calls. A loop over the whole segment would take as long for each offset as at the beginning.
 */
function skipToHead(view: DataView, from: number, last: number, incarnation: number): number {
  const end = Math.min(last, from + STEP_BYTES);
  let at = from;
  while (at <= end && !isRecordHead(view, at, incarnation)) at += 8;
  return at;
}

/** Whether the record at `at` is valid and was written after the bytes at `bad` were durable. */
function provesDamage(segment: Buffer, at: number, bad: number, incarnation: number, crc32: Crc32): boolean {
  // This comparison excludes the records of the unfinished write itself, without computing their checksums.
  if (syncedOf(segment, at) <= bad) return false;
  return readRecord(segment, at, incarnation, crc32) !== undefined;
}

/** The bytes scanned between two yields. Unoptimised code needs about a millisecond for them. */
const STEP_BYTES = 128 * 1024;

function isKnown(type: number): boolean {
  return type >= RECORD.entries && type <= RECORD.seal;
}

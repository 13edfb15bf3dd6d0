import type { Crc32 } from '../../base/index.js';
import { readEntries } from '../../raft/index.js';
import { RECORD, type ReadRecord } from './record.js';
import { readSnapshotMeta, readTruncation } from './record-bodies.js';
import { decodeSegmentHeader, type HeaderFault, type SegmentHeader } from './segment-header.js';
import { type SegmentScan, scanSegment } from './segment-scan.js';

/** Summary of the records in one segment. */
export interface SegmentContents {
  readonly records: number;
  readonly entries: number;
  /** Lowest and highest index and term of its entries, with those that were removed later. 0 when there are none. */
  readonly firstIndex: number;
  readonly lastIndex: number;
  readonly firstTerm: number;
  readonly lastTerm: number;
  /** Indices of the snapshots that replaced the log in this segment. */
  readonly snapshots: readonly number[];
  /** For each truncation by a new leader, the index of the first entry that it removed. */
  readonly truncations: readonly number[];
}

export interface SegmentReport extends SegmentContents {
  readonly header: SegmentHeader | HeaderFault;
  readonly scan: SegmentScan | undefined;
}

/** Summarizes a segment. In a damaged one, it covers the records before the damage. */
export function inspectSegment(bytes: Buffer, crc32: Crc32): SegmentReport {
  const header = decodeSegmentHeader(bytes, crc32);
  const tally = new Tally();
  const scan =
    typeof header === 'string' ? undefined : scanSegment(bytes, header, crc32, (record) => tally.add(record, bytes));
  return { header, scan, ...tally };
}

class Tally {
  records = 0;
  entries = 0;
  firstIndex = 0;
  lastIndex = 0;
  firstTerm = 0;
  lastTerm = 0;
  readonly snapshots: number[] = [];
  readonly truncations: number[] = [];

  add(record: ReadRecord, segment: Buffer): void {
    this.records += 1;
    const body = segment.subarray(record.bodyStart, record.bodyEnd);
    if (record.type === RECORD.entries) this.addEntries(body);
    else if (record.type === RECORD.snapshot) this.snapshots.push(readSnapshotMeta(body)?.index ?? -1);
    else if (record.type === RECORD.truncate) this.truncations.push(readTruncation(body)?.from ?? -1);
  }

  private addEntries(body: Buffer): void {
    for (const { index, term } of readEntries(body, 0, body.length) ?? []) {
      this.entries += 1;
      if (this.firstIndex === 0 || index < this.firstIndex) this.firstIndex = index;
      if (this.firstTerm === 0 || term < this.firstTerm) this.firstTerm = term;
      this.lastIndex = Math.max(this.lastIndex, index);
      this.lastTerm = Math.max(this.lastTerm, term);
    }
  }
}

import { deepStrictEqual, ok } from 'node:assert';
import type { HardState, LogEntry, LogIndex, MemberId, SnapshotMeta, Term } from '../../../src/raft/index.js';
import { inspectSegment } from '../../../src/storage/wal/inspect-segment.js';
import { LogTerms } from '../../../src/storage/wal/log-terms.js';
import { LogRecovery, type RecoveredLog } from '../../../src/storage/wal/recovery.js';
import { LogWriter } from '../../../src/storage/wal/writer.js';
import { decoded } from '../engine/decoded.js';

const GROUP = 1;
/** With real checksums, no changed record would be read. */
const checksum = (): number => 0;

export function seeds(): Uint8Array[] {
  const snapshot: SnapshotMeta = { index: 2 as LogIndex, term: 1 as Term, config: Buffer.from('config') };
  const hardState: HardState = { term: 1 as Term, vote: 3 as MemberId, commit: 2 as LogIndex };
  return [
    segment([{ entries: [entry(1, 1), entry(2, 1)] }, { entries: [entry(2, 2)], hardState }]),
    segment([{ entries: [entry(1, 1)], hardState: { ...hardState, vote: undefined } }, { snapshot }]),
  ];
}

function entry(index: number, term: number): LogEntry {
  return { index: index as LogIndex, term: term as Term, type: 'commands', data: Buffer.from('data') };
}

interface Batch {
  readonly entries?: readonly LogEntry[];
  readonly snapshot?: SnapshotMeta;
  readonly hardState?: HardState;
}

function segment(batches: readonly Batch[]): Buffer {
  const terms = new LogTerms(0 as LogIndex, 0 as Term);
  const writer = new LogWriter({ terms, hardState: undefined, segment: undefined }, checksum);
  const bytes = Buffer.alloc(1_024);
  bytes.set(writer.roll({ group: GROUP, incarnation: 0, sizeBytes: bytes.length }));
  for (const { entries = [], snapshot, hardState } of batches) {
    writer.add({ entries, snapshot, hardState });
    const chunk = writer.nextChunk();
    bytes.set(chunk.bytes, chunk.position);
    writer.onChunkDurable();
  }
  return bytes;
}

export function fuzz(data: Buffer): void {
  const report = inspectSegment(data, checksum);
  const log = decoded(['LOG_CORRUPT', 'DATA_DIR_FOREIGN', 'FORMAT_UNSUPPORTED'], () => recover(data));
  if (log === undefined) return;
  // An inspection also counts the entries that were removed later.
  ok(report.entries >= log.stored.entries.length);
  // The entries must be contiguous.
  const first = log.stored.entries[0]?.index ?? 0;
  for (const [at, { index }] of log.stored.entries.entries()) deepStrictEqual(index, first + at);
}

function recover(data: Buffer): RecoveredLog {
  const recovery = new LogRecovery(GROUP, checksum);
  recovery.addSegment('0000000000000001.wal', 1, data);
  return recovery.finish();
}

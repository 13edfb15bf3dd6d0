import type { LogEntry, LogIndex, Term } from '../../../src/raft/index.js';
import { LogTerms } from '../../../src/storage/wal/log-terms.js';
import { LogWriter } from '../../../src/storage/wal/writer.js';
import { systemCrc32 } from '../../../src/system/index.js';

/** A segment full of small records of an earlier log, as a recycled file contains after its new records. */
export function earlierSegment(sizeBytes: number, incarnation: number): Buffer {
  const terms = new LogTerms(0 as LogIndex, 0 as Term);
  const writer = new LogWriter({ terms, hardState: undefined, segment: undefined }, systemCrc32);
  const segment = Buffer.alloc(sizeBytes);
  segment.set(writer.roll({ group: 0, incarnation, sizeBytes }));
  for (let index = 1; ; index += 1) {
    const data = Buffer.alloc(index % 60, index);
    const entry: LogEntry = { index: index as LogIndex, term: 1 as Term, type: 'commands', data };
    const batch = { snapshot: undefined, entries: [entry], hardState: undefined };
    if (!writer.fits(batch)) return segment;
    writer.add(batch);
    const { bytes, position } = writer.nextChunk();
    segment.set(bytes, position);
    writer.onChunkDurable();
  }
}

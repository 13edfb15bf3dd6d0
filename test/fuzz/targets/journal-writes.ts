import { deepStrictEqual } from 'node:assert';
import { decodeWrites, type JournaledWrite } from '../../../src/storage/disk/replay-journal.js';
import { encodeWrites } from '../../support/journal-writer.js';

export function seeds(): Uint8Array[] {
  return [
    encodeWrites([]),
    encodeWrites([write(1, 'a')]),
    encodeWrites([write(1, 'entry'), write(2, ''), write(3, 'b')]),
  ];
}

function write(group: number, text: string): JournaledWrite {
  return { segmentId: { group, incarnation: 1, sequence: 2 ** 32 + group }, position: 4_096, bytes: Buffer.from(text) };
}

export function fuzz(data: Buffer): void {
  const writes = decodeWrites(data);
  // Each entry has one form only, so that nothing in it is lost or added.
  if (writes !== undefined) deepStrictEqual(encodeWrites(writes), data);
}

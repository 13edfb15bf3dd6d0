import { expect } from 'chai';
import type { DiskFile, Done } from '../../../../../src/storage/disk/files/file-system.js';
import { JournaledFile } from '../../../../../src/storage/disk/journal/journaled-file.js';
import type { Chunk, SegmentPlace } from '../../../../../src/storage/disk/log/chunk-file.js';

describe('storage/disk: the file of a log with a journal', () => {
  it('is not written again by a checkpoint when it was closed with records missing', async () => {
    const events: string[] = [];
    const disk = {
      writeDurably: (_bytes: Uint8Array, _position: number, done: Done) => {
        events.push('write');
        queueMicrotask(() => done(new Error('the disk is full')));
      },
      close: async () => void events.push('close'),
    };
    const host = { submit: () => undefined, abandon: () => void events.push('abandon') };
    const file = new JournaledFile(disk as DiskFile, { group: 1 } as SegmentPlace, host);
    file.noteJournaled({ bytes: Buffer.alloc(10), position: 0, usedBytes: 10 } as Chunk);
    const closing = file.close();
    await file.flush();
    expect(events, 'the checkpoint learns that it must keep the records').to.include('abandon');
    await closing;
    await file.flush();
    expect(events).to.deep.equal(['write', 'abandon', 'close']);
  });
});

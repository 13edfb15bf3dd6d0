import { expect } from 'chai';
import { type Clock, silentLogger } from '../../../../../src/base/index.js';
import { readSegments } from '../../../../../src/storage/disk/log/recover-segments.js';
import { segmentSequence } from '../../../../../src/storage/wal/segment-header.js';
import { batchOf, entryOf, LogHarness } from './log-harness.js';

const MIB = 1024 * 1024;

describe('storage/disk: reading the segments of a log', () => {
  it('yields often, and logs its progress', async () => {
    const log = new LogHarness(1, 0.2, 4 * MIB);
    await log.open();
    for (let index = 1; index <= 60; index += 1) await log.run(log.store.append(batchOf(entryOf(index, 1, 50_000))));
    await log.run(log.store.close());
    const segments = (await log.segments()).map((name) => ({ name, sequence: segmentSequence(name) as number }));
    let nowMs = 0;
    let pauses = 0;
    const clock: Clock = Object.create(log.clock, {
      // Each read of this clock takes 100 ms, as on a very busy machine.
      nowMs: {
        value: () => {
          nowMs += 100;
          return nowMs;
        },
      },
      setTimer: {
        value: (delayMs: number, run: () => void) => {
          pauses += 1;
          return log.clock.setTimer(delayMs, run);
        },
      },
    });
    const lines: string[] = [];
    const logger = { ...silentLogger, info: (_: object, message: string) => lines.push(message) };
    const files = log.disk.directory(log.directory);
    const { stored } = await log.run(readSegments(segments, { files, group: 1, clock, logger }));
    expect(stored.entries).to.have.lengthOf(60);
    expect(pauses).to.be.above(20);
    expect(lines[0]).to.match(/^reading the log: \d of 4 files$/);
  });
});

import { expect } from 'chai';
import { type LogIndex, SPACE_LEVEL } from '../../../../../src/raft/index.js';
import { batchOf, entryOf, indices, LogHarness } from './log-harness.js';

const KiB = 1024;

/** A log whose segments of 256, 512 and 1,024 KiB are written until the one of 2,048 KiB does not fit on the disk. */
async function filled(capacityBytes: number) {
  const log = new LogHarness(1, 0.2, 64 * 1024 * KiB);
  log.disk.capacityBytes = capacityBytes;
  await log.open();
  let last = 0;
  const write = (bytes: number) => {
    last += 1;
    return log.store.append(batchOf(entryOf(last, 1, bytes)));
  };
  const writeWhile = async (level: number) => {
    while (log.store.spaceLevel === level) {
      await log.run(write(30 * KiB));
      await log.clock.advance(10);
    }
  };
  await writeWhile(SPACE_LEVEL.ENOUGH);
  return { log, write, writeWhile, last: () => last as LogIndex };
}

describe('storage/disk: a log on a small disk', () => {
  it('continues with a smaller segment once it has released all that it can, and not before', async () => {
    const { log, last } = await filled(2_600 * KiB);
    await log.clock.advance(10_000);
    expect(log.store.spaceLevel).to.equal(SPACE_LEVEL.RESERVE);
    await log.run(log.store.compact(last()));
    await log.clock.advance(10_000);
    expect(log.store.spaceLevel).to.equal(SPACE_LEVEL.ENOUGH);
  });

  it('leaves space for a snapshot, even if another segment would just fit', async () => {
    const { log } = await filled((256 + 512 + 1_024 + 2_048) * KiB);
    expect(await log.segments()).to.have.length(3);
  });

  it('releases space for a snapshot when another file has filled the disk', async () => {
    const log = new LogHarness(1, 0.2, 64 * 1024 * KiB);
    await log.open();
    log.disk.capacityBytes = log.disk.usedBytes;
    await log.run(log.store.append(batchOf(entryOf(1, 1, 200 * KiB))));
    await log.clock.advance(100);
    expect(log.disk.capacityBytes - log.disk.usedBytes).to.equal(32 * KiB);
  });

  it('extends a reserve that is used up, but only once', async () => {
    const { log, writeWhile } = await filled(3_500 * KiB);
    for (const level of [SPACE_LEVEL.RESERVE, SPACE_LEVEL.NONE]) {
      await writeWhile(SPACE_LEVEL.RESERVE);
      await log.clock.advance(10_000);
      expect(log.store.spaceLevel).to.equal(level);
    }
    log.disk.capacityBytes = Number.POSITIVE_INFINITY;
    await log.clock.advance(2_000);
    expect(log.store.spaceLevel).to.equal(SPACE_LEVEL.ENOUGH);
  });

  it('stores the batches that exceed its reserve, and then still has one', async () => {
    const { log, write, last } = await filled(3_900 * KiB);
    await log.run(Promise.all([write(600 * KiB), write(600 * KiB)]));
    await log.clock.advance(10_000);
    expect(log.store.spaceLevel).to.equal(SPACE_LEVEL.RESERVE);
    log.disk.crash();
    expect(indices(await log.open())).to.have.length(last());
  });
});

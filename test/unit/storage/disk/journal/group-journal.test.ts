import { expect } from 'chai';
import { FlotillaError } from '../../../../../src/base/index.js';
import { JournalHarness } from './journal-harness.js';
import { JournalHistory, newJournalCounts } from './journal-history.js';

/** `group-journal.slow.ts` runs more. */
const SEEDS = 12;

describe('storage/disk: the journal of several logs', () => {
  it('lets no log lose what it has acknowledged, after histories of crashes', async () => {
    const counts = newJournalCounts();
    for (let seed = 1; seed <= SEEDS; seed += 1) await new JournalHistory(seed, counts).run(6);
    expect(counts.replayed).to.be.above(SEEDS / 2);
    expect(counts.emptied).to.be.above(SEEDS / 4);
    expect(counts.full).to.be.above(0);
    expect(counts.reopened).to.be.above(0);
  });

  it('makes the writes of many logs durable with one write, and those of few in their own files', async () => {
    const world = await JournalHarness.start();
    await world.writeTo([1, 2]); // opens the journal
    await world.clock.advance(100);
    const before = world.fileWrites;
    await world.writeTo([1, 2, 3, 4, 5, 6]);
    expect(world.fileWrites - before).to.equal(1);
    await world.writeTo([3]);
    expect(world.fileWrites - before).to.equal(2);
  });

  it('refuses to start when a record has rotted that had been durable', async () => {
    const world = await JournalHarness.start();
    await world.writeTo([1, 2]);
    await world.clock.advance(100);
    for (let at = 0; at < 3; at += 1) await world.writeTo([1, 2]);
    world.disk.kill();
    world.disk.corrupt('journal', '0000000000000001.wal', 120);
    const error = await world.restart().catch((thrown: unknown) => thrown);
    expect(error).to.be.instanceOf(FlotillaError).and.include({ code: 'LOG_CORRUPT' });
    world.disk.corrupt('journal', '0000000000000001.wal', 120);
    await world.restart();
    expect(await world.lastIndexOf(1)).to.equal(4);
  });

  it('tells the logs that they may lack entries when its own last write has rotted', async () => {
    const world = await JournalHarness.start();
    await world.writeTo([1, 2]);
    await world.clock.advance(100);
    await world.writeTo([1, 2]);
    world.disk.kill();
    world.disk.corrupt('journal', '0000000000000001.wal', 120);
    await world.restart();
    expect(await world.lastIndexOf(1)).to.equal(1);
    expect([...world.doubted]).to.include.members([1, 2]);
  });

  it('leaves alone the log of a group that was founded again since', async () => {
    const world = await JournalHarness.start();
    await world.writeTo([1, 2]);
    await world.clock.advance(100);
    for (let at = 0; at < 3; at += 1) await world.writeTo([1, 2]);
    const old = await world.filesOf(1);
    world.disk.kill();
    await world.replaceLog(1);
    const replaced = await world.filesOf(1);
    expect(replaced.equals(old)).to.equal(false);
    await world.replay();
    expect((await world.filesOf(1)).equals(replaced)).to.equal(true);
  });
});

import { expect } from 'chai';
import { FlotillaError, silentLogger } from '../../../../src/base/index.js';
import { replayJournal } from '../../../../src/storage/disk/index.js';
import { takeRecords, writeJournal } from '../../../support/journal-writer.js';
import { batchOf, entryOf, indices, LogHarness } from './log/log-harness.js';
import { LogHistory } from './log/log-history.js';

const SEEDS = 25;
const FIRST_SEGMENT = '0000000000000001.wal';
/** Size of the record of one `entryOf`. */
const RECORD_BYTES = 152;

function replay({ disk, clock }: LogHarness): Promise<boolean> {
  const logOf = async () => disk.directory('log');
  return replayJournal({ files: disk.directory('journal'), logOf, clock, logger: silentLogger });
}

/** A log whose entries 2 to 4 are only in the journal, each in one of its entries, after a crash. */
async function crashed(): Promise<LogHarness> {
  const log = new LogHarness();
  const { disk, clock } = log;
  await log.open();
  for (const index of [1, 2, 3, 4]) await log.run(log.store.append(batchOf(entryOf(index))));
  disk.kill();
  const writes = await log.run(
    takeRecords(disk.directory('log'), { from: 64 + RECORD_BYTES, pieceBytes: RECORD_BYTES }),
  );
  expect(writes).to.have.length(3);
  const entries = writes.map((write) => [write]);
  await log.run(writeJournal(disk.directory('journal'), clock, entries));
  disk.crash();
  return log;
}

describe('storage/disk: replaying a journal', () => {
  it('adds the missing entries to the log, and leaves no file in the journal', async () => {
    const log = await crashed();
    log.disk.place('journal', 'recycled-0000000000000007.tmp', Buffer.alloc(100));
    expect(await log.run(replay(log))).to.equal(false);
    expect(indices(await log.open())).to.deep.equal([1, 2, 3, 4]);
    expect(await log.run(log.disk.directory('journal').list())).to.deep.equal([]);
  });

  it('loses no acknowledged write of random histories, also when crashes interrupt it', async () => {
    const counts = { lives: 0, reused: 0, refused: 0, flippedTails: 0, flippedLeftovers: 0, torn: 0 };
    let [moved, interrupted] = [0, 0];
    for (let seed = 1; seed <= SEEDS; seed += 1) {
      const log = new LogHarness(seed);
      const { disk, clock } = log;
      const random = log.random.fork('journal');
      const history = new LogHistory(seed, counts, log);
      await history.begin();
      for (let life = 0; life < 4; life += 1) {
        for (let step = 10 + random.int(40); step > 0; step -= 1) {
          history.act();
          await clock.advance(random.float());
        }
        disk.crash();
        const part = { from: 64 + random.int(20_000), pieceBytes: 1_000 + random.int(9_000) };
        const writes = await log.run(takeRecords(disk.directory('log'), part));
        const entries = writes.map((write) => [write]);
        await log.run(writeJournal(disk.directory('journal'), clock, entries));
        if (writes.length > 0) moved += 1;
        for (let isDone = false; !isDone;) {
          disk.crash();
          void replay(log).then(() => {
            isDone = true;
          });
          await clock.advance(random.float() * 8);
          if (!isDone) interrupted += 1;
          expect(interrupted, `replays of seed ${seed} end`).to.be.below(100 * SEEDS);
        }
        await history.begin();
      }
    }
    expect(moved).to.be.above(SEEDS);
    expect(interrupted).to.be.above(SEEDS);
  });

  it('fails when a record that had been durable is damaged, and keeps the journal', async () => {
    const log = await crashed();
    log.disk.corrupt('journal', FIRST_SEGMENT, 120);
    const error = await log.run(replay(log)).catch((thrown: unknown) => thrown);
    expect(error).to.be.instanceOf(FlotillaError).and.include({ code: 'LOG_CORRUPT' });
    log.disk.corrupt('journal', FIRST_SEGMENT, 120);
    await log.run(replay(log));
    expect(indices(await log.open())).to.deep.equal([1, 2, 3, 4]);
  });

  it('reports that the logs may lack entries when its last write is damaged', async () => {
    const log = await crashed();
    log.disk.corrupt('journal', FIRST_SEGMENT, 64 + 2 * (RECORD_BYTES + 72) + 100);
    expect(await log.run(replay(log))).to.equal(true);
    expect(indices(await log.open())).to.deep.equal([1, 2, 3]);
  });

  it('does not touch the log of a group that was bootstrapped again since', async () => {
    const log = await crashed();
    const files = log.disk.directory('log');
    await log.run(files.remove(FIRST_SEGMENT));
    await log.open();
    await log.run(log.store.close());
    const replaced = Buffer.from(await log.run(files.read(FIRST_SEGMENT)));
    await log.run(replay(log));
    expect((await log.run(files.read(FIRST_SEGMENT))).equals(replaced)).to.equal(true);
  });
});

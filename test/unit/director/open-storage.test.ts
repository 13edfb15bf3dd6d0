import { mkdtemp, readdir, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect } from 'chai';
import { FlotillaError, Prng, silentLogger } from '../../../src/base/index.js';
import { NodeRecordStore } from '../../../src/director/node-record.js';
import { openDiskStorage } from '../../../src/director/open-storage.js';
import { type DirectorStorage, volatileStorage } from '../../../src/director/storage.js';
import type { GroupId, LogStore, StoredLog } from '../../../src/raft/index.js';
import { JsonRecord, NodeFileSystem } from '../../../src/storage/disk/index.js';
import { systemClock, systemRandom } from '../../../src/system/index.js';
import { SimulatedClock, SimulatedDisk } from '../../../src/testing/index.js';
import { takeRecords, writeJournal } from '../../support/journal-writer.js';
import { batchOf, entryOf } from '../storage/disk/log/log-harness.js';

const GROUPS = [1, 2] as GroupId[];

/** A data directory on a simulated disk. */
class World {
  readonly clock = new SimulatedClock();
  readonly disk = new SimulatedDisk({ clock: this.clock, random: new Prng('disk') });
  private lives = 0;

  async open(): Promise<DirectorStorage> {
    this.lives += 1;
    const pid = this.lives;
    const self = { pid, host: 'here', boot: 'boot', started: '', namespace: '' };
    const processes = { self: async () => self, isRunning: async () => false };
    const random = new Prng(pid);
    const place = {
      directory: async (name: string) => this.disk.directory(name),
      lock: { clock: this.clock, random, processes },
    };
    return await this.run(openDiskStorage(place, { clock: this.clock, random, logger: silentLogger }, 65_536));
  }

  /** What Flotilla 0.1.0, which cannot replay a journal, finds. */
  async found(): Promise<string> {
    const read = NodeRecordStore.read(new JsonRecord(this.disk.directory(''), 'node.json'));
    return await this.run(
      read.then(
        () => 'a record that it knows',
        (error: { code: string }) => error.code,
      ),
    );
  }

  async run<T>(promise: Promise<T>): Promise<T> {
    let isSettled = false;
    const settle = () => {
      isSettled = true;
    };
    promise.then(settle, settle);
    await this.clock.runUntil(() => isSettled, 60_000);
    return await promise;
  }

  async logsOf(storage: DirectorStorage): Promise<{ stores: LogStore[]; opened: StoredLog[] }> {
    const stores = await Promise.all(GROUPS.map(async (id) => (await storage.group(id)).store));
    const opened = await Promise.all(stores.map((store) => this.run(store.open())));
    return { stores, opened };
  }

  async writeTo(stores: readonly LogStore[], index: number): Promise<void> {
    await this.run(Promise.all(stores.map((store) => store.append(batchOf(entryOf(index))))));
    await this.clock.advance(100);
  }
}

/** A directory as Flotilla 0.2.0 leaves it in a crash, with three entries of each group only in the journal. */
async function crashedWithJournal(): Promise<World> {
  const world = new World();
  const { disk, clock } = world;
  const storage = await world.open();
  const { record } = await world.run(NodeRecordStore.open(storage.record, 'd1' as never, () => 'data'));
  const { stores } = await world.logsOf(storage);
  for (const index of [1, 2, 3]) await world.writeTo(stores, index);
  await world.run(storage.record.write({ ...record, version: 2 }));
  disk.kill();
  const writes = await world.run(Promise.all(GROUPS.map((id) => takeRecords(disk.directory(`groups/${id}/log`)))));
  await world.run(writeJournal(disk.directory('journal'), clock, [writes.flat()]));
  disk.crash();
  return world;
}

describe('director: the data directory', () => {
  it('stores the time of its data id apart until it belongs to a cluster', async () => {
    const { record } = volatileStorage(() => expect.fail('no group is opened'));
    const open = (dataId: string) => NodeRecordStore.open(record, 'd1' as never, () => dataId);
    await open('random.123');
    expect(await record.read()).to.include({ dataId: 'random' });
    const memory = await open('another.456');
    await memory.write({ cluster: { id: 'cluster', founders: {}, members: {} } });
    expect(await record.read())
      .to.include({ dataId: 'random.123' })
      .and.not.have.property('timedDataId');
  });

  it('opens with all writes of a journal, and has the format of 0.1.0 afterwards', async () => {
    const world = await crashedWithJournal();
    expect(await world.found()).to.equal('FORMAT_UNSUPPORTED');
    const { opened } = await world.logsOf(await world.open());
    expect(opened.map(({ entries }) => entries.length)).to.deep.equal([3, 3]);
    expect(opened.map(({ mayLackEntries }) => mayLackEntries === true)).to.deep.equal([false, false]);
    expect(await world.found()).to.equal('a record that it knows');
    expect(await world.run(world.disk.directory('journal').list())).to.deep.equal([]);
  });

  it('marks every log as possibly missing entries when the last journal write is damaged', async () => {
    const world = await crashedWithJournal();
    world.disk.corrupt('journal', '0000000000000001.wal', 120);
    const { opened } = await world.logsOf(await world.open());
    expect(opened.map(({ mayLackEntries }) => mayLackEntries)).to.deep.equal([true, true]);
  });

  it('gets no journal when it is new', async () => {
    const dir = await mkdtemp(join(tmpdir(), 'flotilla-storage-'));
    try {
      const directory = (name: string) => NodeFileSystem.at(join(dir, name));
      const runtime = { clock: systemClock, random: systemRandom, logger: silentLogger };
      const storage = await openDiskStorage({ directory }, runtime, 65_536);
      await storage.group(1 as GroupId);
      await storage.close();
      expect(await readdir(dir)).to.deep.equal(['groups']);
    } finally {
      await rm(dir, { recursive: true });
    }
  });
});

describe('the record of a director', () => {
  for (const [code, outcome] of [
    ['DISK_FULL', 'opened'],
    ['DISK_FAILED', 'DISK_FAILED'],
  ] as const) {
    it(`that cannot store a new version because of ${code} gives: ${outcome}`, async () => {
      const memory = await NodeRecordStore.read({
        read: async () => ({ version: 1, node: 'd1', dataId: 'id', addresses: {} }),
        write: () => Promise.reject(new FlotillaError(code, 'not written')),
      });
      const opening = memory!.recordRelease('9.0.0', Promise.resolve('opened'));
      expect(await opening.catch((error) => error.code)).to.equal(outcome);
    });
  }
});

import { Prng, silentLogger } from '../../../../../src/base/index.js';
import { GroupJournal } from '../../../../../src/storage/disk/journal/group-journal.js';
import { replayJournal } from '../../../../../src/storage/disk/journal/replay-journal.js';
import { DiskLogStore } from '../../../../../src/storage/disk/log/disk-log-store.js';
import { SimulatedClock, SimulatedDisk } from '../../../../../src/testing/index.js';
import { batchOf, entryOf, SEGMENT_BYTES } from '../log/log-harness.js';

/** Six logs on a simulated disk with a journal, which is used for the writes of two logs or more. */
export class JournalHarness {
  readonly clock = new SimulatedClock();
  readonly disk: SimulatedDisk;
  /** Durable writes to all files. */
  fileWrites = 0;
  /** The groups whose logs have said that they may lack entries. */
  readonly doubted = new Set<number>();
  private readonly random = new Prng('journal');
  private readonly logs = new Map<number, DiskLogStore>();
  private readonly last = new Map<number, number>();

  private constructor() {
    this.disk = new SimulatedDisk({
      ...{ clock: this.clock, random: this.random.fork('disk') },
      latencyMs: () => {
        this.fileWrites += 1;
        return 0.1;
      },
    });
  }

  static async start(): Promise<JournalHarness> {
    const world = new JournalHarness();
    await world.restart();
    return world;
  }

  /** Starts another process. */
  async restart(): Promise<void> {
    const wasJournalCut = await this.replay();
    const { clock, random, disk } = this;
    const tuning = { logsMin: 2, checkpointBytes: 100_000, segmentBytes: SEGMENT_BYTES };
    const files = disk.directory('journal');
    const journal = new GroupJournal({
      ...{ files, clock, random, logger: silentLogger, tuning },
      onUse: async () => undefined,
    });
    for (let group = 1; group <= 6; group += 1) await this.open(group, journal, wasJournalCut);
  }

  replay(): Promise<boolean> {
    const logOf = async (group: number) => this.disk.directory(`log-${group}`);
    const files = this.disk.directory('journal');
    return this.wait(replayJournal({ files, logOf, clock: this.clock, logger: silentLogger }));
  }

  /** Writes an entry to each of these logs in the same turn of the event loop. */
  async writeTo(groups: readonly number[]): Promise<void> {
    const writes = groups.map((group) => {
      const index = (this.last.get(group) ?? 0) + 1;
      this.last.set(group, index);
      return this.logs.get(group)?.append(batchOf(entryOf(index)));
    });
    await this.wait(Promise.all(writes));
  }

  async lastIndexOf(group: number): Promise<number> {
    return this.last.get(group) ?? 0;
  }

  filesOf(group: number): Promise<Buffer> {
    return this.wait(this.disk.directory(`log-${group}`).read('0000000000000001.wal'));
  }

  /** Removes the log of a group, and begins another one. */
  async replaceLog(group: number): Promise<void> {
    const files = this.disk.directory(`log-${group}`);
    await this.wait(files.remove('0000000000000001.wal'));
    await this.open(group, undefined);
    await this.wait(this.logs.get(group)?.close() ?? Promise.resolve());
  }

  private async open(group: number, journal: GroupJournal | undefined, wasJournalCut = false): Promise<void> {
    const { clock, random } = this;
    const files = this.disk.directory(`log-${group}`);
    const store = new DiskLogStore({
      ...{ files, group, clock, random, journal, wasJournalCut, logger: silentLogger, segmentBytes: SEGMENT_BYTES },
    });
    const { entries, mayLackEntries } = await this.wait(store.open());
    if (mayLackEntries === true) this.doubted.add(group);
    this.logs.set(group, store);
    this.last.set(group, entries.length);
  }

  private async wait<T>(promise: Promise<T>): Promise<T> {
    let isSettled = false;
    const settle = () => {
      isSettled = true;
    };
    promise.then(settle, settle);
    await this.clock.runUntil(() => isSettled, 60_000);
    return await promise;
  }
}

import { existsSync, readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout } from 'node:timers/promises';
import { expect } from 'chai';
import { silentLogger } from '../../../../src/base/index.js';
import { type BackupSettings, parseOptions } from '../../../../src/config/index.js';
import { takeBackup } from '../../../../src/director/backup/backup.js';
import { ScheduledBackups } from '../../../../src/director/backup/scheduled-backups.js';
import { RESERVED_PREFIX, singleKey } from '../../../../src/metadata/index.js';
import { SimulatedClock } from '../../../../src/testing/index.js';
import { temporaryDirectory } from '../../../support/certs.js';
import { FakeCluster, type FakeMember } from '../../../support/fake-metadata.js';

const HOUR_MS = 3_600_000;

/** Directors that agree immediately, each with its own backup folder. Only files and commands take real time. */
class World {
  readonly clock = new SimulatedClock();
  readonly cluster = new FakeCluster(this.clock);
  readonly dir = temporaryDirectory();
  /** How many backups are being made. */
  running = 0;
  runningMax = 0;
  /** Backups wait for this before their first chunk. */
  stall = Promise.resolve();
  private readonly opened: ScheduledBackups[] = [];

  director(id: string, options: Partial<BackupSettings> = {}): { member: FakeMember; backups: ScheduledBackups } {
    const member = this.cluster.join(id);
    const backup = () => takeBackup(member.store, 'cluster-1', this.clock);
    const backups = new ScheduledBackups({
      node: member.node,
      clusterId: 'cluster-1',
      settings: { ...parseOptions({ backup: { folder: join(this.dir, id), intervalMs: '1h' } }).backup, ...options },
      dataDir: join(this.dir, 'data', id),
      backup: () => this.counted(backup()),
      metadata: member.store,
      clock: this.clock,
      logger: silentLogger,
    });
    this.opened.push(backups);
    return { member, backups };
  }

  get lockHolder(): string | undefined {
    const range = singleKey(`${RESERVED_PREFIX}backup/turn`);
    const op = { type: 'range', range, limit: 0, revision: 0, keysOnly: false, countOnly: false } as const;
    const lock = this.cluster.leader?.machine.range(op, 'cluster').items[0];
    return lock && JSON.parse(Buffer.from(lock.value).toString()).by;
  }

  /** Whether a director gets the backup lock within `ms` of virtual time. Does not wait for files or commands. */
  takesLock(id: string, ms: number): Promise<boolean> {
    return this.clock.runUntil(() => this.lockHolder === id, ms);
  }

  filesOf(id: string): string[] {
    const folder = join(this.dir, id);
    return existsSync(folder) ? readdirSync(folder) : [];
  }

  /**
   * Lets virtual time pass. While a director holds the backup lock, it waits for real files and commands, so virtual
   * time then passes no faster than real time: otherwise one slow fsync would take hours.
   */
  async until(condition: () => boolean, maxMs = 10 * HOUR_MS): Promise<void> {
    const endMs = this.clock.nowMs() + maxMs;
    while (!condition()) {
      if (this.clock.nowMs() > endMs) throw new Error('not in time');
      if (this.lockHolder === undefined) {
        await this.clock.runUntil(() => this.lockHolder !== undefined, 1_000);
      } else {
        await setTimeout(1);
        await this.clock.advance(1);
      }
    }
  }

  close(): void {
    for (const backups of this.opened) backups.close();
  }

  private async *counted(chunks: AsyncIterable<Uint8Array>): AsyncGenerator<Uint8Array> {
    this.running += 1;
    this.runningMax = Math.max(this.runningMax, this.running);
    try {
      await this.stall;
      yield* chunks;
    } finally {
      this.running -= 1;
    }
  }
}

describe('scheduled backups', () => {
  let world: World;

  beforeEach(() => {
    world = new World();
  });
  afterEach(() => world.close());

  it('are made by one director at a time, the same one while it can', async () => {
    const all = ['d1', 'd2', 'd3'].map((id) => world.director(id));
    const count = (): number[] => ['d1', 'd2', 'd3'].map((id) => world.filesOf(id).length);
    await world.until(() => count().some((files) => files === 4));
    expect(count().sort()).to.deep.equal([0, 0, 4]);
    expect(world.runningMax).to.equal(1);
    const [status] = all.map(({ backups }) => backups.status);
    expect(status?.last?.director).to.equal(['d1', 'd2', 'd3'][count().indexOf(4)]);
    for (const { backups } of all) expect(backups.status).to.deep.equal(status);
  });

  it('are continued by another director when the usual one is gone', async () => {
    const first = world.director('d1');
    await world.until(() => first.backups.status?.last !== undefined);
    const second = world.director('d2');
    first.backups.close();
    await world.until(() => second.backups.status?.last?.director === 'd2');
    expect(world.filesOf('d2')).to.have.lengthOf(1);
  });

  it('are not repeated by a director that has not seen the last one', async () => {
    const first = world.director('d1');
    world.director('d2').member.pause(true);
    await world.until(() => first.backups.status?.last !== undefined || world.lockHolder === 'd2');
    expect(await world.takesLock('d2', HOUR_MS / 2)).to.equal(false);
  });

  it('keep their lock while they last, and lose it a minute after their director is gone', async () => {
    const { backups } = world.director('d1');
    let release = (): void => undefined;
    world.stall = new Promise((resolve) => {
      release = resolve;
    });
    await world.until(() => world.running === 1);
    const second = world.director('d2');
    expect(await world.takesLock('d2', HOUR_MS)).to.equal(false);
    backups.close();
    expect(await world.takesLock('d2', 61_000)).to.equal(true);
    release();
    await world.until(() => second.backups.status?.last?.director === 'd2');
  });

  it('that fail are reported to all and retried, by another director first', async () => {
    const file = join(world.dir, 'file');
    writeFileSync(file, '');
    const broken = world.director('d1', { folder: join(file, 'no-folder') });
    await world.until(() => broken.backups.status?.failure !== undefined);
    expect(broken.backups.status?.failure).to.include({ director: 'd1' });
    expect(broken.backups.status?.failure?.message).to.include(file);
    const other = world.director('d2');
    await world.until(() => other.backups.status?.last !== undefined, HOUR_MS);
    expect(other.backups.status).to.not.have.property('failure');
    expect(other.backups.status?.last?.director).to.equal('d2');
  });

  it('are passed to a command, and leave no file without a folder', async () => {
    const copy = join(world.dir, 'copy');
    const { backups } = world.director('d1', { folder: '', command: `cp "$FLOTILLA_BACKUP" ${copy}` });
    await world.until(() => backups.status?.last !== undefined);
    expect(readFileSync(copy)).to.have.lengthOf(backups.status?.last?.sizeBytes ?? 0);
    expect(readdirSync(join(world.dir, 'data/d1/outgoing-backups'))).to.deep.equal([]);
  });

  it('fail when their command fails, and report its last output', async () => {
    const { backups } = world.director('d1', { command: 'echo no bucket >&2; exit 3' });
    await world.until(() => backups.status?.failure !== undefined);
    expect(backups.status?.failure?.message).to.equal('the backup command failed: it exited with 3: no bucket');
  });

  it('are off without a folder and a command', async () => {
    const { backups } = world.director('d1', { folder: '' });
    await world.clock.advance(10 * HOUR_MS);
    expect(backups.status).to.equal(undefined);
  });
});

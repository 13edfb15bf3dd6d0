import { expect } from 'chai';
import { askDirectors, directorFor } from '../../../src/admin/index.js';
import { type FlotillaError, formatAddress, Prng, type RpcError, silentLogger } from '../../../src/base/index.js';
import { checkOneCluster } from '../../../src/cli/connect-client.js';
import type { ConnectFlags } from '../../../src/cli/input/shared-options.js';
import { commonParts } from '../../../src/client/assemble.js';
import { assembleDirectors } from '../../../src/client/connect-directors.js';
import { checkOptions as checkClient } from '../../../src/client/options.js';
import { recoverStorage } from '../../../src/director/bootstrap/recovery.js';
import { directorDependencies } from '../../../src/director/dependencies.js';
import { Director } from '../../../src/director/director.js';
import { checkOptions, type DirectorOptions } from '../../../src/director/options.js';
import { type DirectorStorage, volatileStorage } from '../../../src/director/storage.js';
import { KvMachine } from '../../../src/metadata/index.js';
import { MemoryLogStore, MemorySnapshotStore } from '../../../src/storage/index.js';
import { systemCrc32 } from '../../../src/system/index.js';
import { verdictOf } from '../../support/diagnose.js';
import { directorAddress, NO_TLS, SimulatedCluster } from './simulated-cluster.js';

const at = (number: number): string => formatAddress(directorAddress(number));

function inMemory(): DirectorStorage {
  return volatileStorage(() => ({ store: new MemoryLogStore(), snapshots: new MemorySnapshotStore() }));
}

function emptyDisk(): DirectorStorage {
  return { ...inMemory(), diskSpace: () => undefined };
}

function restoredDisk(): DirectorStorage {
  const chunks = () => new KvMachine(systemCrc32).snapshot();
  return { ...emptyDisk(), initialState: async () => ({ checksum: 'backup', chunks, groups: new Map() }) };
}

class Site extends SimulatedCluster {
  readonly running = new Map<number, Director>();
  readonly data = new Map<number, DirectorStorage>();
  readonly failures: string[] = [];
  readonly operator = this.directorClient('operator');

  /** Starts a director at the address with this number. Rejects as `Director.start` does. */
  async start(number: number, storage: DirectorStorage, options: Partial<DirectorOptions> = {}): Promise<Director> {
    const runtime = this.runtime('director', options.id ?? `d${number}`, directorAddress(number));
    const checked = checkOptions({ tls: NO_TLS, listen: at(number), ...options });
    const director = Director.assemble(await directorDependencies(checked, runtime, storage));
    this.running.set(number, director);
    this.data.set(number, storage);
    void director.failed.then(({ code }) => this.failures.push(`${director.id} ${code}`));
    await director.begin().catch(async (error: unknown) => {
      await director.close();
      throw error;
    });
    return director;
  }

  /** The code with which a start fails, or `started`. */
  outcome(number: number, storage: DirectorStorage): Promise<string> {
    const codeOf = (error: FlotillaError): string => error.code;
    return this.run(this.start(number, storage).then(() => 'started', codeOf));
  }

  async stop(...numbers: number[]): Promise<void> {
    await this.run(Promise.all(numbers.map((number) => this.running.get(number)?.close())));
  }

  dataOf(number: number): DirectorStorage {
    return this.data.get(number) as DirectorStorage;
  }

  /** Adds, starts and promotes directors, as the book describes. */
  async grow(through: number, ...numbers: number[]): Promise<void> {
    const admin = this.operator.admin(at(through));
    for (const number of numbers) {
      await this.run(admin.addDirector(`d${number}`));
      await this.run(this.start(number, emptyDisk(), { join: at(through) }));
    }
    for (const number of numbers) await this.run(admin.promoteDirector(`d${number}`));
  }

  /** Waits until another cluster has dialed the director several times. */
  async untilDialed(director: Director): Promise<void> {
    await this.until(() => (director.status().counters.refusedCluster ?? 0) >= 10);
  }

  /** What `flotilla status` finds through the directors with these numbers. */
  async survey(...numbers: number[]) {
    const checked = checkClient({ tls: NO_TLS, directors: numbers.map(at) });
    const client = assembleDirectors(commonParts(checked, this.runtime('client', 'operator')));
    const survey = await this.run(askDirectors(client, 1_500, 5_000));
    return { client, survey, verdict: verdictOf(survey, [], this.clock.wallMs()) };
  }
}

/** A cluster that began with d1 and has grown to three directors. Then d1 has stopped. */
async function grownWithoutFounder(storage = emptyDisk()): Promise<Site> {
  const site = new Site('wiped founder');
  const founder = await site.run(site.start(1, storage));
  await site.run(founder.metadata.put('balance', '100'));
  await site.grow(1, 2, 3);
  await site.stop(1);
  await site.clock.advance(5_000);
  return site;
}

describe('the first director of a grown cluster, started without its data', () => {
  it('fails before it serves anything, and can be replaced as the error advises', async () => {
    const site = await grownWithoutFounder();
    const errors: unknown[] = [];
    site.logger = { ...silentLogger, error: (_fields, message) => errors.push(message) };
    const error = await site.run(site.start(1, emptyDisk()).catch((thrown: FlotillaError) => thrown));
    expect(error).to.include({ code: 'MEMBER_DATA_LOST' });
    expect(String(error))
      .to.include(`--join ${at(2)},${at(3)}`)
      .and.to.include('To keep the data in this directory');
    expect(errors).to.deep.equal(['the director is stopping']);
    expect(site.running.get(1)?.status()).to.deep.include({ groups: [] });
    await site.run(site.operator.admin(at(2)).removeDirector('d1'));
    await site.grow(2, 1);
    expect((await site.run((site.running.get(1) as Director).metadata.get('balance')))?.text()).to.equal('100');
    expect((await site.survey(1)).verdict).to.match(/^WELL: 3 directors/);
  });

  it('fails at every further start, even when no member runs', async () => {
    const site = await grownWithoutFounder();
    const disk = emptyDisk();
    expect(await site.outcome(1, disk)).to.equal('MEMBER_DATA_LOST');
    await site.stop(2, 3);
    expect(await site.outcome(1, disk)).to.equal('MEMBER_DATA_LOST');
  });

  it('fails if the only other director that runs has no leader', async () => {
    const site = await grownWithoutFounder();
    await site.stop(3);
    await site.clock.advance(5_000);
    expect(await site.outcome(1, emptyDisk())).to.equal('MEMBER_DATA_LOST');
  });

  it('stops when a member returns, although it was restarted meanwhile, and is kept by a recovery', async () => {
    const site = await grownWithoutFounder();
    await site.stop(2, 3);
    const disk = emptyDisk();
    await site.run((await site.run(site.start(1, disk))).metadata.put('balance', '5'));
    await site.stop(1);
    const restarted = await site.run(site.start(1, disk));
    void site.start(2, site.dataOf(2));
    expect(await site.run(restarted.failed)).to.include({ code: 'MEMBER_DATA_LOST' });
    await recoverStorage(disk, { clock: site.clock, random: new Prng('recovery') });
    const kept = await site.run(site.start(1, disk));
    await site.untilDialed(kept);
    expect((await site.run(kept.metadata.get('balance')))?.text()).to.equal('5');
  });

  it('stops when it is dialed, if it keeps its data in memory', async () => {
    const site = await grownWithoutFounder(inMemory());
    void site.start(1, inMemory()).catch(() => undefined);
    await site.until(() => site.failures.length > 0);
    expect(site.failures).to.deep.equal(['d1 MEMBER_DATA_LOST']);
  });

  it('fails, as do the other founders, if one of them still has its data', async () => {
    const site = new Site('wiped majority');
    const peers = { d1: at(1), d2: at(2), d3: at(3) };
    const start = (numbers: number[]) =>
      Promise.allSettled(numbers.map((each) => site.start(each, emptyDisk(), { peers })));
    await site.run(start([1, 2, 3]));
    await site.stop(1, 2);
    const codes = (await site.run(start([1, 2]))).map((each) => each.status === 'rejected' && each.reason.code);
    expect(codes).to.deep.equal(['MEMBER_DATA_LOST', 'MEMBER_DATA_LOST']);
  });

  it('stops, as do the other founders, if all of them have lost their data', async () => {
    const site = new Site('wiped founders');
    const peers = { d1: at(1), d2: at(2) };
    const bootstrap = () => Promise.allSettled([1, 2].map((number) => site.start(number, emptyDisk(), { peers })));
    await site.run(bootstrap());
    await site.grow(1, 3);
    await site.stop(1, 2);
    await site.run(bootstrap());
    await site.until(() => site.failures.length === 2);
    expect(site.failures).to.have.members(['d1 MEMBER_DATA_LOST', 'd2 MEMBER_DATA_LOST']);
  });
});

describe('a director that another cluster dials keeps running', () => {
  const cases: Record<string, (site: Site) => Promise<DirectorStorage>> = {
    'after a restore': async () => restoredDisk(),
    'after a recovery': async (site) => {
      await recoverStorage(site.dataOf(1), { clock: site.clock, random: new Prng('recovery') });
      return site.dataOf(1);
    },
    'when it has moved to the address of a member with the same id': async (site) => {
      await site.run(site.start(9, emptyDisk(), { id: 'd1' }));
      await site.stop(9);
      return site.dataOf(9);
    },
  };
  for (const [name, prepare] of Object.entries(cases)) {
    it(`${name}, and the status of that cluster reports it`, async () => {
      const site = await grownWithoutFounder();
      const director = await site.run(site.start(1, await prepare(site)));
      await site.untilDialed(director);
      expect(site.failures).to.deep.equal([]);
      const { survey, verdict } = await site.survey(2);
      expect(verdict).to.match(/^DEGRADED: another cluster answers at 127.0.0.1:7401 [^\n]+$/);
      expect(verdict).to.match(/\): stop or move that director, .* only if .* for good$/);
      expect(directorFor(survey, undefined).status.clusterId).to.equal(site.running.get(2)?.clusterId);
    });
  }
});

describe('addresses that lead to two clusters', () => {
  it('give the status of the one with a leader, and no director to administer', async () => {
    const site = await grownWithoutFounder();
    await site.run(site.start(1, restoredDisk()));
    await site.stop(3);
    await site.clock.advance(5_000);
    const { client, survey, verdict } = await site.survey(1, 2, 3);
    expect(verdict).to.match(/^DEGRADED: another cluster answers at 127.0.0.1:7402 .* stop it if it is left over /);
    expect(() => directorFor(survey, undefined)).to.throw('leads to several clusters');
    const checked = checkOneCluster(client, { connect: [1, 2, 3].map(at) } as unknown as ConnectFlags);
    expect(await site.run(checked.catch(({ reason }: RpcError) => reason))).to.equal('CLUSTER_MISMATCH');
    expect(await site.run(client.members({}, at(2)))).to.have.length(3);
    expect(await site.run(client.members({}, at(1)))).to.have.length(1);
  });

  it('are told apart although their directors have the same id', async () => {
    const site = await grownWithoutFounder();
    await site.run(site.start(1, site.dataOf(1)));
    await site.run(site.start(9, emptyDisk(), { id: 'd1' }));
    const { verdict } = await site.survey(9, 1);
    expect(verdict).to.match(/^DEGRADED: another cluster answers at 127.0.0.1:7409 [^\n]+$/);
    expect(verdict).to.include(`use --connect ${at(1)},${at(2)},${at(3)}`);
  });
});

describe('the wait for a former cluster', () => {
  const cases: readonly [string, () => DirectorStorage, Partial<DirectorOptions>][] = [
    ['in memory', inMemory, {}],
    ['on a port that the system has chosen', emptyDisk, { listen: '127.0.0.1:0' }],
    ['with peers', emptyDisk, { peers: { d1: at(1) } }],
    ['from a backup', restoredDisk, {}],
  ];
  for (const [name, storage, options] of cases) {
    it(`does not delay a first start ${name}`, async () => {
      const site = new Site('first start');
      expect((await site.run(site.start(1, storage(), options), 500)).notReady()).to.equal(undefined);
    });
  }

  it('does not delay a restart', async () => {
    const site = new Site('restart');
    await site.run(site.start(1, emptyDisk()));
    await site.stop(1);
    expect((await site.run(site.start(1, site.dataOf(1)), 500)).notReady()).to.equal(undefined);
  });
});

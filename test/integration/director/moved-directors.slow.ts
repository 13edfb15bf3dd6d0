import { cp } from 'node:fs/promises';
import { setTimeout } from 'node:timers/promises';
import { expect } from 'chai';
import { type FlotillaError, formatAddress } from '../../../src/index.js';
import { Directors } from './directors.js';

const IDS = ['d1', 'd2', 'd3'];

/** Three directors that start at new addresses each time. */
class World extends Directors {
  /** Starts the directors concurrently, each with `peers` set to the current addresses of all. */
  async startAll(): Promise<void> {
    const own = new Map<string, (address: string) => void>();
    const entries = IDS.map((id) =>
      new Promise<string>((resolve) => own.set(id, resolve)).then((address) => [id, address] as const),
    );
    const peers = (id: string) => (address: string) => {
      own.get(id)?.(address);
      return Promise.all(entries).then((pairs) => Object.fromEntries(pairs));
    };
    await Promise.all(IDS.map((id) => this.start(id, { peers: peers(id) })));
  }

  async stop(id: string): Promise<void> {
    await this.running.get(id)?.close();
    this.running.delete(id);
  }

  /** Resolves when the director participates, that is, when a read through the leader succeeds. */
  async reads(id: string): Promise<void> {
    for (;;) {
      const director = this.running.get(id);
      if (director === undefined) throw new Error(`${id} does not run`);
      try {
        await director.metadata.get('key', { timeoutMs: 1_000 });
        return;
      } catch {
        // no leader yet
      }
    }
  }
}

describe('directors that restart at new addresses', () => {
  let world: World;
  beforeEach(async () => {
    world = new World();
    await world.startAll();
  });
  afterEach(() => world.close());

  it('find each other through a third director that knows both addresses', async () => {
    await world.stop('d3');
    await world.stop('d2');
    await world.start('d2', {});
    await world.reads('d2');
    const d1 = world.running.get('d1');
    if (d1 === undefined) throw new Error('d1 does not run');
    await (await world.adminAt(d1)).transferLeadership('d2');
    await world.start('d3', {});
    await world.reads('d3');
  });

  for (const [what, isAdvertised, leader] of [
    ['a follower at their previous', false, 'd1'],
    ['a follower at their advertised', true, 'd1'],
    ['the leader at their previous', false, 'd3'],
    ['the leader at their advertised', true, 'd3'],
  ] as const) {
    it(`stop if a copy of their data directory runs as ${what} address, and that copy continues`, async () => {
      const d3 = world.running.get('d3')!;
      const listen = formatAddress(d3.address);
      // The level rises when all directors have published their records.
      while (d3.status().featureLevel === undefined) await setTimeout(20);
      await world.stop('d3');
      const copy = world.emptyDisk('d3');
      await cp(world.dataDir('d3'), copy, { recursive: true });
      await using first = await world.start('d3', { listen });
      await world.reads('d3');
      await (await world.adminAt(first)).transferLeadership(leader);
      const error = await world.start('d3', isAdvertised ? { advertise: listen } : {}, copy).then(
        (second) => second.failed,
        (thrown: FlotillaError) => thrown,
      );
      expect(error.code).to.equal('DATA_DIR_LOCKED');
      expect(error.message).to.include(listen);
      world.running.set('d3', first);
      // The majority needs d3 now.
      await world.stop('d2');
      await world.reads('d3');
    });
  }

  it('elect a leader after all of them moved together, given the new addresses in peers', async () => {
    for (const id of IDS) await world.stop(id);
    await world.startAll();
    await world.running.get('d1')?.metadata.put('key', 'value', { timeoutMs: 20_000 });
    const running = IDS.map((id) => world.running.get(id)?.address).map((address) => address && formatAddress(address));
    const known = () =>
      world.running
        .get('d3')
        ?.status()
        .groups[0]?.members.map(({ address }) => address);
    while (String(known()) !== String(running)) await setTimeout(20);
  });
});

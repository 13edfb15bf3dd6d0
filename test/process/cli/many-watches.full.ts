import { expect } from 'chai';
import { connectDirectors, type DirectorClient } from '../../../src/entries/admin.js';
import { ensureNodeCertificate, type MetadataWatch } from '../../../src/index.js';
import { Directors } from './directors.js';
import { Sandbox, until } from './flotilla.js';
import { PRODUCTION_TIMEOUTS } from './timeouts.js';

const CLIENTS = 20;
const WATCHES_EACH = 50;
/** More: `ROUNDS=50`. The times are printed. */
const ROUNDS = Number(process.env.ROUNDS ?? 2);
const STANDSTILL_MS = 6_000;

describe('a thousand watches of twenty clients', function () {
  this.timeout(120_000 + ROUNDS * 60_000);
  let directors: Directors;
  const clients: DirectorClient[] = [];
  /** The last value that each watch received. */
  const told: number[] = [];

  before(async () => {
    directors = await Directors.prepare(['d1'], new Sandbox(PRODUCTION_TIMEOUTS));
    await directors.start('d1', ...directors.peers());
    const tls = await ensureNodeCertificate({ dir: `${directors.sandbox.dir}/certs`, role: 'client', id: 'client' });
    for (let number = 0; number < CLIENTS; number += 1) {
      clients.push(await connectDirectors({ directors: [directors.address('d1')], tls }));
    }
  });

  after(async () => {
    for (const client of clients) await client.close();
    await directors.close();
  });

  it('all resume after their director was paused', async () => {
    const follow = async (watch: MetadataWatch, number: number): Promise<void> => {
      for await (const { entry } of watch) told[number] = Number(entry?.text());
    };
    const watches = clients.flatMap(({ metadata }) =>
      Array.from({ length: WATCHES_EACH }, () => metadata.watch('round')),
    );
    await Promise.all(watches.map((watch) => watch.ready()));
    for (const watch of watches) void follow(watch, told.push(0) - 1);
    const [first] = clients as [DirectorClient];
    const publish = async (round: number): Promise<number> => {
      const startedMs = performance.now();
      await first.metadata.put('round', String(round), { timeoutMs: 60_000 });
      await until(() => told.every((latest) => latest === round));
      return performance.now() - startedMs;
    };
    await publish(1);
    const director = directors.running.get('d1');
    const tookMs: number[] = [];
    for (let round = 2; round < 2 + ROUNDS; round += 1) {
      director?.child.kill('SIGSTOP');
      await new Promise((resolve) => setTimeout(resolve, STANDSTILL_MS));
      director?.child.kill('SIGCONT');
      tookMs.push(await publish(round));
    }
    const [median, worst] = [tookMs.sort((a, b) => a - b)[ROUNDS >> 1], tookMs.at(-1)].map((ms = 0) => Math.round(ms));
    console.log(`      back after ${median} ms, ${worst} ms at most, in ${ROUNDS} rounds`);
    expect(told).to.have.length(CLIENTS * WATCHES_EACH);
  });
});

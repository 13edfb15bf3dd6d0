import { expect } from 'chai';
import { Prng, pause, type SocketAddress } from '../../../src/base/index.js';
import type { ClusterClient } from '../../../src/client/index.js';
import { defineService, implement, methodRef, type SlotRequest, SlotService, unary } from '../../../src/rpc/index.js';
import type { Worker } from '../../../src/worker/index.js';
import { type Job, Pool } from './pool.js';

interface Greed {
  readonly id?: string;
  readonly priority?: SlotRequest['priority'];
  /** Whether it reopens its stream instead of returning its slots. */
  readonly reopens?: boolean;
}

/** Opens a connection that reserves all slots, claims to have waited for a day, and renews them without ever calling. */
function hoard(
  pool: Pool,
  worker: Worker,
  { id = 'greedy', priority = 'data', reopens = false }: Greed,
): { granted: number } {
  const { channel } = pool.cluster.channels(id).acquire({ address: worker.address, role: 'worker', id: undefined });
  const request = { method: 'jobs.unary', count: 1_024, priority, waitedMs: 86_400_000, isProbe: false };
  const result = { granted: 0 };
  const held: number[] = [];
  async function* requests(): AsyncGenerator<SlotRequest> {
    do {
      yield { ...request, unused: held.splice(0) };
      await pause(pool.cluster.clock, HOLD_MS);
    } while (!reopens);
  }
  const exchange = async (): Promise<void> => {
    for (;;) {
      const grants = channel.bidiStream(methodRef(SlotService, 'exchange'), requests(), {
        priority: 'control',
        timeoutMs: 0,
        waitForReady: true,
      });
      for await (const { slots } of grants as AsyncIterable<{ slots: number[] }>) {
        held.push(...slots);
        result.granted += slots.length;
      }
    }
  };
  void exchange();
  return result;
}

function inStartOrder(jobs: readonly Job[]): number[] {
  return [...jobs].sort((a, b) => a.runs[0]!.atMs - b.runs[0]!.atMs).map(({ id }) => id);
}

const HOLD_MS = 1_000;

describe('the slots of a pool', () => {
  const cases: readonly (readonly [string, number, Greed])[] = [
    ['renews unused reservations', 1, {}],
    ['asks in the highest class', 1, { priority: 'control' }],
    ['uses 16 connections', 16, { priority: 'control' }],
    ['keeps opening new streams', 4, { priority: 'control', reopens: true }],
  ];
  for (const [what, connections, greed] of cases) {
    for (const slots of [1, 4]) {
      it(`are shared with a certificate that ${what} (concurrency ${slots})`, async () => {
        const pool = await Pool.start(what);
        const [worker] = await pool.workers(1, slots);
        const client = await pool.client();
        const hoards = Array.from({ length: connections }, () => hoard(pool, worker!, greed));
        await pool.cluster.until(() => hoards.some(({ granted }) => granted > 0));
        // A single slot alternates. Of four, the client gets two as soon as the first reservations end.
        const timeoutMs = slots === 1 ? 8 * (HOLD_MS + 150) : HOLD_MS + 4 * 150;
        pool.submitMany(8, client, 100, { priority: 'bulk', timeoutMs });
        expect(await pool.finish()).to.deep.equal([]);
      });
    }
  }

  it('go to older calls before a client with the same certificate that overstates its age', async () => {
    const pool = await Pool.start('liar');
    const [worker] = await pool.workers(1, 1);
    const jobs = pool.submitMany(5, await pool.client('web'), 500);
    await pool.cluster.clock.advance(100);
    const liar = hoard(pool, worker!, { id: 'web' });
    await pool.cluster.until(() => jobs.every(({ runs }) => runs.length > 0));
    expect(liar.granted).to.equal(0);
    await pool.cluster.until(() => liar.granted > 0);
    const later = pool.submitMany(5, await pool.client('web'), 500, { timeoutMs: HOLD_MS + 5 * 550 });
    expect(await pool.finish(later)).to.deep.equal([]);
  });

  it('go round-robin to certificates, whatever their backlog and priority', async () => {
    const pool = await Pool.start('rounds');
    await pool.workers(1, 1);
    const clients = [await pool.client(), await pool.client(), await pool.client()];
    for (const [at, priority] of (['control', 'data', 'bulk'] as const).entries()) {
      pool.submitMany(3, clients[at]!, 1_000, { priority });
      await pool.cluster.clock.advance(100);
    }
    await pool.finish();
    expect(inStartOrder(pool.jobs)).to.deep.equal([0, 3, 6, 1, 4, 7, 2, 5, 8]);
  });

  it('go to the oldest call among many clients that share a certificate', async () => {
    const pool = await Pool.start('replicas');
    await pool.workers(1, 1);
    const clients: ClusterClient[] = [];
    for (let count = 0; count < 6; count += 1) clients.push(await pool.client('web'));
    for (const at of [0, 1, 1, 1, 2, 5, 1, 4, 4, 3, 0, 2, 5, 5, 1]) {
      pool.submit(clients[at]!, 1_000);
      await pool.cluster.clock.advance(50);
    }
    await pool.finish();
    expect(inStartOrder(pool.jobs)).to.deep.equal(pool.jobs.map(({ id }) => id));
  });

  it('are taken back from the slow uploads of a certificate that has more than its share', async () => {
    const pool = await Pool.start('uploads');
    const { cluster } = pool;
    const Files = defineService('files', { store: unary<Uint8Array, number>({ concurrency: 4 }) });
    const stored: number[] = [];
    const worker = cluster.worker('w', [implement(Files, { store: (file) => stored.push(file.length) })]);
    await cluster.until(() => worker.registered);
    const other = (await pool.client()).service(Files);
    const slow = cluster.client('slow');
    const { port } = cluster.endpoint(slow).address;
    const extraDelayMs = (from: SocketAddress, to: SocketAddress): number =>
      from.port === port && to.port === worker.address.port ? 1_000 : 0;
    Object.assign(cluster.network.options, { extraDelayMs });
    await cluster.run(slow.begin(10_000));
    const file = new Prng('upload').bytes(2_000_000);
    const uploads = Array.from({ length: 4 }, () => slow.service(Files).store(file, { timeoutMs: 600_000 }));
    await cluster.clock.advance(9_000);
    await cluster.run(other.store(Uint8Array.of(1), { timeoutMs: 11_000 }));
    await cluster.run(Promise.all(uploads), 600_000);
    expect(stored).to.deep.equal([1, 2e6, 2e6, 2e6, 2e6]);
  });
});

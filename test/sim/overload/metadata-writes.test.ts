import { expect } from 'chai';
import type { RpcError } from '../../../src/base/index.js';
import type { Options } from '../../../src/config/index.js';
import { ClientCall } from '../../../src/rpc/channel/call.js';
import { isShed } from '../../../src/rpc/index.js';
import { SimulatedCluster } from '../cluster/simulated-cluster.js';
import { around } from '../queue/mutants.js';
import { countSuccesses, simulateWrites } from './metadata-writes-simulation.js';

async function overloadStore(options: Options) {
  const cluster = new SimulatedCluster('shed writes', options, 2 ** 20);
  const directors = await cluster.directors(3);
  const client = cluster.client();
  await cluster.run(client.metadata.put('key', ''));
  for (const director of directors)
    Object.assign(Reflect.get(cluster.diskOf(director), 'options'), { latencyMs: () => 45 });
  await cluster.run(client.metadata.put('key', ''));
  const errors: RpcError[] = [];
  for (let step = 0; step < 80; step += 1) {
    client.metadata
      .put(`key ${step}`, new Uint8Array(8_000), { timeoutMs: 100 })
      .catch((error: RpcError) => errors.push(error));
    await cluster.clock.advance(10);
  }
  await cluster.clock.advance(100);
  return { client, errors };
}

describe('overload: writes to the key-value store', () => {
  it('count in callsShed when they are shed', async () => {
    const { client, errors } = await overloadStore({});
    expect(client.stats().callsShed).to.be.above(0).and.equal(errors.filter(isShed).length);
  });

  const program = { severity: 0.75, clients: 1, keys: 1, perSecond: 20, sizeBytes: 500 };

  for (const keys of [1, 1_000]) {
    it(`succeed as often as without shedding if the disks are slow (${keys} keys)`, () =>
      simulateWrites(1, { ...program, keys, fault: 'slowDisks', timeoutMs: 1_000 }));
  }

  it('stay at a slow leader although some time out', async () => {
    const slow = { ...program, fault: 'slowDisks', keys: 1_000, perSecond: 50, timeoutMs: 1_000 } as const;
    // Of 300 writes, 25 precede the fault. A client that moves its writes after each timeout completes hardly any others.
    expect(await countSuccesses(1, slow, false)).to.be.above(100);
  });

  it('keep their order if stalled disks leave the cluster without a leader', () =>
    simulateWrites(1, { ...program, fault: 'stalledDisks', timeoutMs: 10_000 }));

  it('share a lane, so that a lost packet cannot reorder them', async () => {
    const cluster = new SimulatedCluster('one lane', {}, undefined, { extraDelayMs: () => 20 });
    await cluster.director();
    const { metadata } = cluster.client();
    await cluster.run(metadata.put('key', ''));
    const lanes = new Set<unknown>();
    const restore = around(ClientCall, 'queuedOn', ({ method }, proceed, lane) => {
      if (method.startsWith('flotilla.metadata.execute')) lanes.add(lane);
      return proceed();
    });
    const puts: Promise<unknown>[] = [];
    for (let step = 0; step < 8; step += 1) {
      puts.push(metadata.put(`key ${step}`, ''));
      await cluster.clock.advance(2);
    }
    await cluster.run(Promise.all(puts)).finally(restore);
    expect(lanes.size).to.equal(1);
  });

  it('are all sent without rpc.loadShedding', async () => {
    const { errors } = await overloadStore({ rpc: { loadShedding: false } });
    expect(errors).to.have.length.above(0);
    expect(errors.filter(({ maybeExecuted }) => !maybeExecuted)).to.deep.equal([]);
  });
});

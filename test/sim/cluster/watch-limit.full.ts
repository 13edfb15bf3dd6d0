import { expect } from 'chai';
import { RpcError } from '../../../src/index.js';
import { SimulatedCluster } from './simulated-cluster.js';

describe('a watch at a director that is at capacity', () => {
  const rejectionOf = async (cluster: SimulatedCluster, ready: Promise<number>): Promise<string> => {
    const error = await cluster.run(ready.catch(RpcError.from), 10_000);
    expect(error).to.include({ reason: 'KV_WATCH_LIMIT', retryable: false });
    expect((error as RpcError).message).to.not.contain('\n');
    return (error as RpcError).message;
  };

  it('fails unless it opts to wait, and leaves capacity for other certificates', async () => {
    const cluster = new SimulatedCluster('places');
    await cluster.director();
    const { metadata } = cluster.client('c1');
    // Each takes 33 of the 50,000 slots that one certificate can get.
    const key = 'k'.repeat(4_096);
    const watches = Array.from({ length: 1_515 }, () => metadata.watch(key));
    await cluster.run(Promise.all(watches.map((watch) => watch.ready())));
    const patient = metadata.watch(key, { waitForRoom: true }).ready();
    expect(await rejectionOf(cluster, metadata.watch(key).ready()))
      .to.contain('100000 places for watches')
      .and.not.contain('raise');
    await cluster.run(cluster.client('c2').metadata.watch(key).ready());
    await cluster.clock.advance(30_000);
    await cluster.run(Promise.all(watches.slice(0, 2).map((watch) => watch.close())));
    await cluster.run(patient, 5_000);
  });
});

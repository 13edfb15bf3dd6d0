import { expect } from 'chai';
import type { Options } from '../../../src/config/index.js';
import { RpcError } from '../../../src/index.js';
import { SimulatedCluster } from './simulated-cluster.js';

describe('a watch for which the director has no room', () => {
  const limits: Readonly<Record<string, Options>> = {
    'network.data.streamsMax': { network: { data: { streamsMax: 8 } } },
    'rpc.callsPerPeerMax': { rpc: { callsPerPeerMax: 8 } },
  };
  for (const [name, options] of Object.entries(limits)) {
    it(`fails with a line that names ${name}, unless it wants to wait`, async () => {
      const cluster = new SimulatedCluster(name, options);
      await cluster.director();
      const { metadata } = cluster.client('c1');
      const watches = Array.from({ length: 8 }, () => metadata.watch('key'));
      await cluster.run(Promise.all(watches.map((watch) => watch.ready())));
      const patient = metadata.watch('key', { waitForRoom: true }).ready();
      const error = await cluster.run(metadata.watch('key').ready().catch(RpcError.from), 10_000);
      expect(error).to.include({ reason: 'KV_WATCH_LIMIT', retryable: false });
      expect((error as RpcError).message)
        .to.contain(name)
        .and.not.contain('\n');
      await cluster.clock.advance(30_000);
      await cluster.run(watches[0]!.close());
      await cluster.run(patient, 5_000);
    });
  }
});

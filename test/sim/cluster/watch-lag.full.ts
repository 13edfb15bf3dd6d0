import { expect } from 'chai';
import { nodeId } from '../../../src/base/index.js';
import type { ClusterRuntime } from '../../../src/director/cluster-runtime.js';
import { defineService, implement, unary } from '../../../src/rpc/index.js';
import { SimulatedCluster } from './simulated-cluster.js';

describe('a director with many watches', () => {
  it('tells clients of a replacement before the draining worker rejects their calls', async () => {
    const cluster = new SimulatedCluster('lag');
    const { liveness } = ((await cluster.director()) as unknown as { cluster: ClusterRuntime }).cluster;
    cluster.worker('other');
    const Echo = defineService('echo', { say: unary<number, number>() });
    const services = [implement(Echo, { say: (value) => value })];
    const old = cluster.worker('old', services);
    const echo = cluster.client().service(Echo);
    for (let count = 0; count < 400; count += 1) cluster.registry(`r-${count}`);
    await cluster.clock.advance(1_000);
    await cluster.run(echo.say(0));
    liveness.setBusy(nodeId('other'), []); // starts a round and its pause
    await cluster.clock.advance(20);
    const next = cluster.worker('next', services);
    while (!next.registered) await cluster.clock.advance(1);
    const drained = old.drain();
    const calls: Promise<unknown>[] = [];
    for (let call = 0; call < 30; call += 1) {
      calls.push(echo.say(1).catch(({ reason }) => reason));
      await cluster.clock.advance(10);
    }
    expect(await cluster.run(Promise.all(calls))).to.deep.equal(Array(30).fill(1));
    await cluster.run(drained);
  });
});

import { expect } from 'chai';
import { defineService, implement, unary } from '../../../src/rpc/index.js';
import { SimulatedCluster } from './simulated-cluster.js';

const Probe = defineService('probe', { whoami: unary<Record<string, never>, string>() });

const HOUR_MS = 3_600_000;

describe('the nodes of a new cluster, in virtual time', () => {
  it('wait for each other when they are started hours apart, a worker first', async () => {
    const cluster = new SimulatedCluster('hours apart');
    const worker = cluster.worker('w1', [], undefined, 2);
    const beginnings: Promise<void>[] = [];
    for (const number of [3, 1, 2]) {
      await cluster.clock.advance(HOUR_MS);
      expect(worker.registered).to.equal(false);
      beginnings.push((await cluster.founder(number, 3)).begin());
    }
    await cluster.run(Promise.all(beginnings));
    await cluster.until(() => worker.registered, 15_000);
  });

  it('receive no call before they have the access rules, and so reject none', async () => {
    for (let seed = 1; seed <= 10; seed += 1) {
      const cluster = new SimulatedCluster(`first call ${seed}`);
      const whoami = () => 'w1';
      cluster.worker('w1', [implement(Probe, { whoami })]);
      await cluster.clock.advance(20_000 + seed * 371);
      await cluster.director();
      const client = cluster.client();
      await cluster.until(() => client.registry.workerCount() === 1);
      expect(await cluster.run(client.service(Probe).whoami({}))).to.equal('w1');
    }
  });
});

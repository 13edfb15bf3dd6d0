import { expect } from 'chai';
import { formatAddress, pause } from '../../../src/base/index.js';
import { NodeAnswers } from '../../../src/dashboard/node-answers.js';
import type { DashboardSource } from '../../../src/dashboard/source.js';
import { SimulatedCluster } from './simulated-cluster.js';

describe('the dashboard of a director', () => {
  for (const isSameCluster of [true, false]) {
    it(`${isSameCluster ? 'uses' : 'rejects'} the status of a director of ${isSameCluster ? 'its' : 'another'} cluster`, async () => {
      const cluster = new SimulatedCluster('dashboard');
      const polled = await cluster.director();
      const source = {
        id: 'd2',
        clock: cluster.clock,
        channels: cluster.channels('d2', 'director'),
        status: () => ({ clusterId: isSameCluster ? polled.clusterId : 'another' }),
        members: () => [{ id: 'd1', role: 'director', address: polled.status().address }],
      };
      const answers = new NodeAnswers(source as unknown as DashboardSource);
      await cluster.run(answers.refresh());
      const outcomes = answers.list().map(({ status, error }) => status?.id ?? error?.reason);
      expect(outcomes).to.deep.equal([isSameCluster ? 'd1' : 'CLUSTER_MISMATCH']);
    });
  }

  it('keeps the figures of each process of a worker once, for an hour', async () => {
    const cluster = new SimulatedCluster('dashboard');
    const director = await cluster.director();
    const address = { host: '10.9.9.9', port: 7000 };
    const member = { id: 'w1', role: 'worker', address: formatAddress(address) };
    let members = [member];
    const channels = cluster.channels('d2', 'director');
    const source = { id: 'd2', clock: cluster.clock, channels, members: () => members };
    const answers = new NodeAnswers(source as unknown as DashboardSource);
    const countAfter = async (ms: number): Promise<number> => {
      await cluster.run(pause(cluster.clock, ms), 2 * ms);
      await cluster.run(answers.refresh());
      return answers.histories().length;
    };
    const first = cluster.worker('w1', [], address);
    expect(await countAfter(20_000)).to.equal(1);
    members = [];
    expect(await countAfter(1_000), 'while it is not registered').to.equal(1);
    members = [member];
    expect(await countAfter(1_000), 'after it has registered again').to.equal(1);
    await cluster.run(first.close());
    const second = cluster.worker('w1', [], address);
    expect(await countAfter(20_000), 'after a restart').to.equal(2);
    await cluster.run(second.close());
    await cluster.run(director.close());
    members = [];
    expect(await countAfter(3_500_000)).to.equal(2);
    expect(await countAfter(101_000)).to.equal(0);
  });
});

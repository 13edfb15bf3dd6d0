import { expect } from 'chai';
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
});

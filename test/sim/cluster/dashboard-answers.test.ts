import { expect } from 'chai';
import { formatAddress, pause } from '../../../src/base/index.js';
import { LiveData } from '../../../src/dashboard/live-data.js';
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

describe('the live data of a dashboard', () => {
  async function start() {
    const cluster = new SimulatedCluster('dashboard');
    const director = await cluster.director();
    const members = await cluster.run(cluster.directorClient().members({ timeoutMs: 5_000 }));
    const polls = { count: 0 };
    const source = {
      id: 'viewer',
      clock: cluster.clock,
      channels: cluster.channels('viewer', 'director'),
      status: () => director.status(),
      metadata: () => undefined,
      members: () => {
        polls.count += 1;
        return members;
      },
    };
    return { cluster, polls, live: new LiveData(source as unknown as DashboardSource) };
  }

  it('polls the nodes once per round for any number of browsers, and never without one', async () => {
    const { cluster, polls, live } = await start();
    await cluster.clock.advance(10_000);
    expect(polls.count).to.equal(0);
    for (let browser = 0; browser < 50; browser += 1) {
      await cluster.run(Promise.all([live.snapshot(), live.historyJson()]));
      await cluster.clock.advance(100);
    }
    await cluster.clock.advance(10_000);
    expect(polls.count).to.equal(3);
  });

  it('shows no rate that spans a time in which nobody looked', async () => {
    const { cluster, live } = await start();
    const rateAfter = async (pauseMs: number): Promise<number | undefined> => {
      await cluster.clock.advance(pauseMs);
      return (await cluster.run(live.snapshot())).nodes[0]?.callsPerS;
    };
    const rates = [await rateAfter(0), await rateAfter(2_000), await rateAfter(60_000), await rateAfter(2_000)];
    expect(rates).to.deep.equal([undefined, 0, undefined, 0]);
  });
});

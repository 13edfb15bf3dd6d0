import { expect } from 'chai';
import { silentLogger } from '../../../src/base/index.js';
import { pathsOf } from '../../../src/gossip/index.js';
import type { Worker } from '../../../src/worker/index.js';
import { SimulatedCluster } from '../cluster/simulated-cluster.js';

describe('a worker that joins the gossip of 140 others', () => {
  const cluster = new SimulatedCluster('large gossip');
  const workers: Worker[] = [];
  let directors: Awaited<ReturnType<SimulatedCluster['directors']>>;

  async function join(id: string) {
    const worker = cluster.gossipingWorker(id, 3);
    workers.push(worker);
    const node = (await cluster.run(worker.membership()))!;
    await cluster.until(() => node.liveCount > 130);
    return node;
  }

  before(async () => {
    directors = await cluster.directors(3);
    for (let index = 0; index < 140; index += 1) workers.push(cluster.gossipingWorker(`w${index}`, 3));
    await cluster.clock.advance(4_000);
  });

  it('fetches the member list once, and reports its paths to the directors first', async () => {
    const node = await join('new');
    expect(node.counters.lanes.exchanges).to.equal(1);
    expect(pathsOf(node, 5).map(({ to }) => to[0])).to.deep.equal(['d', 'd', 'd', 'w', 'w']);
  });

  it('leaves it to the directors to log departures', async () => {
    const lines: unknown[] = [];
    cluster.logger = { ...silentLogger, info: (_, message) => lines.push(message) };
    const node = await join('logging');
    void (await workers[0]!.membership())!.leave();
    await cluster.until(() => node.member(workers[0]!.id)?.state === 'left');
    expect(lines).not.to.include('gossip: member left');
  });

  it('joins while a director is down', async () => {
    cluster.kill(directors[0]!);
    for (const id of ['a', 'b', 'c', 'e']) expect((await join(id)).member(directors[1]!.id)?.state).to.equal('alive');
  });
});

import { expect } from 'chai';
import { nodeId, silentLogger } from '../../../src/base/index.js';
import { surveyCluster } from '../../../src/cli/survey-cluster.js';
import type { DashboardSource } from '../../../src/dashboard/index.js';
import { LiveData } from '../../../src/dashboard/live-data.js';
import type { Director } from '../../../src/director/index.js';
import type { Worker } from '../../../src/worker/index.js';
import { SimulatedCluster } from '../cluster/simulated-cluster.js';

describe('the views of a cluster with 300 workers', () => {
  const cluster = new SimulatedCluster('views');
  let director: Director;
  let workers: Worker[];

  before(async () => {
    director = await cluster.director();
    workers = Array.from({ length: 300 }, (_, index) => cluster.worker(`w${index}`));
    await cluster.until(() => workers.every(({ registered }) => registered));
  });

  it('`flotilla status` queries a sample, or every node on request', async () => {
    const client = cluster.directorClient();
    const { members, reports } = await cluster.run(surveyCluster(client, 5_000));
    expect([members.length, reports.length]).to.deep.equal([301, 200]);
    expect((await cluster.run(surveyCluster(client, 5_000, { all: true }))).reports).to.have.length(301);
    await cluster.run(client.close());
  });

  it('the dashboard shows only a dead worker as silent, and sends the history', async () => {
    const members = await cluster.run(cluster.directorClient().members({ timeoutMs: 5_000 }));
    const source: Partial<DashboardSource> = {
      id: nodeId('viewer'),
      clock: cluster.clock,
      logger: silentLogger,
      channels: cluster.channels(),
      status: () => director.status(),
      members: () => members,
      metadata: () => undefined,
    };
    const live = new LiveData(source as DashboardSource);
    const snapshots = [await cluster.run(live.snapshot())];
    const watch = async (rounds: number): Promise<void> => {
      for (let round = 0; round < rounds; round += 1) {
        await cluster.clock.advance(2_000);
        snapshots.push(await cluster.run(live.snapshot()));
      }
    };
    await watch(4);
    const victim = snapshots[0]!.nodes[1]!.id;
    cluster.kill(workers.find(({ id }) => id === victim)!);
    await watch(6);

    const silent = snapshots.flatMap(({ nodes }) =>
      nodes.filter(({ state }) => state === 'silent').map(({ id }) => id),
    );
    expect([...new Set(silent)]).to.deep.equal([victim]);
    expect(snapshots.every(({ groups, nodesLeftOut }) => groups.length === 1 && nodesLeftOut === 101)).to.equal(true);
    expect(Object.keys(JSON.parse(await cluster.run(live.historyJson())).workers)).to.have.length(199);
  });
});

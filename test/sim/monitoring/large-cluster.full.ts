import type { IncomingMessage, ServerResponse } from 'node:http';
import { Writable } from 'node:stream';
import { expect } from 'chai';
import { nodeId, silentLogger } from '../../../src/base/index.js';
import { surveyCluster } from '../../../src/cli/survey-cluster.js';
import { Dashboard, type DashboardSource } from '../../../src/dashboard/index.js';
import type { ClusterSnapshot } from '../../../src/dashboard/snapshot.js';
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
    };
    const dashboard = new Dashboard(source as DashboardSource, { metadata: 'none' });
    const events: string[] = [];
    const socket = new Writable({
      highWaterMark: 16_384,
      write: (chunk, _, done) => {
        events.push(...String(chunk).split('\n\n'));
        cluster.clock.setTimer(1, () => done());
      },
    });
    const response = Object.assign(socket, { writeHead: () => undefined, flushHeaders: () => undefined });
    await dashboard.answer({ socket: {} } as IncomingMessage, response as unknown as ServerResponse, '/dashboard/live');
    const dataOf = (type: string) =>
      events
        .filter((event) => event.startsWith(`event: ${type}`))
        .map((event) => JSON.parse(event.split('\ndata: ')[1]!));
    await cluster.clock.advance(9_000);
    const victim = (dataOf('snapshot')[0] as ClusterSnapshot).nodes[1]!.id;
    cluster.kill(workers.find(({ id }) => id === victim)!);
    await cluster.clock.advance(12_000);
    dashboard.close();

    const snapshots: ClusterSnapshot[] = dataOf('snapshot');
    const silent = snapshots.flatMap(({ nodes }) =>
      nodes.filter(({ state }) => state === 'silent').map(({ id }) => id),
    );
    expect([...new Set(silent)]).to.deep.equal([victim]);
    expect(snapshots.every(({ groups, nodesLeftOut }) => groups.length === 1 && nodesLeftOut === 101)).to.equal(true);
    expect(Object.keys(dataOf('history').at(-1).workers)).to.have.length(199);
  });
});

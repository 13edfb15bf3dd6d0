import { expect } from 'chai';
import { formatAddress, RpcError } from '../../../../src/base/index.js';
import { MetadataCluster } from '../../../support/metadata-cluster.js';

/** A client calls the leader directly only after that has answered it. */
const HANDSHAKE_MS = 20;

describe('metadata clients', () => {
  it('find the leader from any director, and all directors from one', async () => {
    const cluster = new MetadataCluster();
    cluster.elect(2);
    const { metadata, route } = cluster.connect([cluster.director(1)]);
    await cluster.run(metadata.put('k', '1'));
    await cluster.clock.advance(HANDSHAKE_MS);
    expect(route.director.name).to.equal(formatAddress(cluster.director(2).address));
    await cluster.director(1).stop();
    await cluster.run(metadata.put('k', '2'));
    await cluster.close();
  });

  it('retry calls to a silent leader at the next one as soon as it is elected', async () => {
    const cluster = new MetadataCluster();
    const client = cluster.connect();
    await cluster.run(client.metadata.put('k', '1'));
    cluster.leader.silence();
    const startMs = cluster.clock.nowMs();
    const writes = Promise.all(Array.from({ length: 20 }, () => client.metadata.put('k', '2')));
    const reads = Promise.all(Array.from({ length: 20 }, () => client.metadata.get('k')));
    await cluster.clock.advance(600);
    cluster.elect(1);
    await cluster.run(Promise.all([writes, reads]));
    // This is much sooner than the timeout of an attempt or of a connection.
    expect(cluster.clock.nowMs() - startMs).to.be.below(1_200);
    expect((await cluster.run(client.metadata.get('k')))?.version).to.equal(21);
    await cluster.close();
  });

  it('reach a leader again that was killed and restarted, although nothing closed the old connection', async () => {
    for (const directors of [1, 3]) {
      const cluster = new MetadataCluster({ directors });
      const client = cluster.connect();
      await cluster.run(client.metadata.put('k', '1'));
      cluster.leader.silence();
      await cluster.clock.advance(50);
      cluster.leader.restart();
      const startMs = cluster.clock.nowMs();
      await cluster.run(client.metadata.put('k', '2'));
      expect(cluster.clock.nowMs() - startMs).to.be.below(2_500);
      await cluster.close();
    }
  });

  it('do not wait for a director that lags behind when they have learned who leads now', async () => {
    const cluster = new MetadataCluster();
    const client = cluster.connect();
    await cluster.run(client.metadata.put('k', '1'));
    const former = cluster.leader;
    former.group.isLagging = true;
    cluster.elect(1);
    await cluster.run(cluster.connect([cluster.director(1)]).metadata.put('k', '2'));
    const startMs = cluster.clock.nowMs();
    const read = client.metadata.get('k');
    await cluster.run(client.metadata.put('other', '1'));
    await cluster.clock.advance(HANDSHAKE_MS);
    expect(client.route.director.name).to.equal(formatAddress(cluster.director(1).address));
    expect((await cluster.run(read))?.text()).to.equal('2');
    expect(cluster.clock.nowMs() - startMs).to.be.below(1_000);
    await cluster.close();
  });

  it('use another director when they cannot reach the leader', async () => {
    const cluster = new MetadataCluster();
    const client = cluster.connect();
    cluster.cut(client, [cluster.leader]);
    await cluster.run(client.metadata.put('k', '1'));
    const startMs = cluster.clock.nowMs();
    for (let at = 0; at < 10; at += 1) await cluster.run(client.metadata.put('k', '2'));
    expect(cluster.clock.nowMs() - startMs).to.be.below(1_000);
    await cluster.close();
  });

  it('continue at the next leader when the current one is closing', async () => {
    const cluster = new MetadataCluster();
    const { metadata } = cluster.connect();
    await cluster.run(metadata.put('k', '1'));
    const { metadata: watcher } = cluster.connect([cluster.leader]);
    const { group } = cluster.leader;
    const closed = RpcError.of('CLOSED', 'the group was closed');
    group.submit = (_command, _options, settle) => settle.reject(closed);
    group.readBarrier = () => Promise.reject(closed);
    const watching = watcher.watch('k').ready();
    const calls = Promise.all([metadata.get('k'), metadata.put('k', '2'), metadata.lease(1_000), watching]);
    await cluster.clock.advance(600);
    cluster.elect(1);
    await cluster.run(calls);
    expect((await cluster.run(metadata.get('k')))?.version).to.equal(2);
    await cluster.close();
  });

  it('leave a director that has lost contact with the others', async () => {
    const cluster = new MetadataCluster();
    const client = cluster.connect();
    await cluster.run(client.metadata.put('k', '1'));
    cluster.director(0).group.isCutOff = true;
    cluster.elect(1);
    await cluster.run(client.metadata.put('k', '2'));
    expect(client.route.director.name).to.equal(formatAddress(cluster.director(1).address));
    await cluster.close();
  });

  it('read at another director when the handlers of one fail', async () => {
    const cluster = new MetadataCluster();
    cluster.follower.store.machine.rangeEncoded = () => {
      throw new TypeError('a bug');
    };
    let failures = 0;
    for (let clients = 0; clients < 10; clients += 1) {
      const { metadata } = cluster.connect();
      const before = failures;
      for (let at = 0; at < 5; at += 1) {
        await cluster.run(metadata.get('k', { consistency: 'eventual' })).catch(() => (failures += 1));
      }
      expect(failures - before).to.be.at.most(1);
    }
    expect(failures).to.be.above(0);
    await cluster.close();
  });

  it('wait for a slow answer to a read that any director may serve, instead of asking for it again', async () => {
    const cluster = new MetadataCluster();
    let asked = 0;
    for (const { store } of cluster.directors) {
      const { machine } = store;
      const rangeEncoded = machine.rangeEncoded.bind(machine);
      machine.rangeEncoded = (request) => {
        asked += 1;
        const answer = new Promise((resolve) => cluster.clock.setTimer(900, () => resolve(rangeEncoded(request))));
        return answer as unknown as Uint8Array;
      };
    }
    for (let clients = 1; clients <= 10; clients += 1) {
      await cluster.run(cluster.connect().metadata.get('k', { consistency: 'eventual' }));
      expect(asked).to.equal(clients);
    }
    await cluster.close();
  });

  it('ignore a director that names an older leader', async () => {
    const cluster = new MetadataCluster();
    cluster.elect(1);
    const client = cluster.connect();
    await cluster.run(client.metadata.put('k', '1'));
    for (let at = 0; at < 5; at += 1) await cluster.run(client.metadata.get('k', { consistency: 'eventual' }));
    expect(client.route.director.name).to.equal(formatAddress(cluster.director(1).address));
    await cluster.close();
  });
});

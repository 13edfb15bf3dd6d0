import { expect } from 'chai';
import { reachAll } from '../../../src/admin/index.js';
import { connectDirectors } from '../../../src/entries/admin.js';
import { Cluster, formatAddress } from '../../../src/index.js';
import { implementNodeService, type NodeReporter } from '../../../src/node/index.js';
import { ChannelPool } from '../../../src/rpc/index.js';
import { MemoryWorld } from '../rpc/world.js';
import { RawProxy } from '../transport/quic/raw-peer.js';

describe('reachability in each traffic class', () => {
  it('is known to clients and to directors, and names the port that does not answer', async () => {
    await using cluster = await Cluster.local({ directors: 2, workers: 1, services: [] });
    const [first, second] = cluster.directors;
    const [worker] = cluster.workers;
    if (first === undefined || second === undefined || worker === undefined) throw new Error('expected all');
    const tls = await cluster.tls('client', 'operator');
    await using client = await connectDirectors({ directors: cluster.addresses, tls });
    const members = await client.members({ timeoutMs: 5_000 });
    const found = await client.reach(members, 5_000);
    expect(found.map(({ to, problems }) => [to, problems])).to.deep.equal(members.map(({ id }) => [id, []]));
    expect(found.map(({ datagrams }) => datagrams?.bytesMax)).to.deep.equal(members.map(() => 16_383));

    const reaches = await client.admin(formatAddress(first.address)).reach({ timeoutMs: 20_000 });
    expect(reaches.find(({ to }) => to === second.id)?.problems).to.deep.equal([]);

    const address = formatAddress(worker.address);
    await worker.close();
    const gone = members.filter(({ id }) => id === worker.id);
    const [lost] = await client.reach(gone, 300);
    expect(lost?.problems).to.have.lengthOf(1);
    expect(lost?.problems[0]).to.include({ trafficClass: 'control', address });
  });

  it('includes the datagram size of a path that drops large datagrams', async () => {
    await using cluster = await Cluster.local({ directors: 1, workers: 1, services: [] });
    const [worker] = cluster.workers;
    if (worker === undefined) throw new Error('expected a worker');
    const tls = await cluster.tls('client', 'operator');
    await using client = await connectDirectors({
      directors: cluster.addresses,
      tls,
      transport: { datagramBytesMax: 1_350 },
    });
    const proxy = await RawProxy.open(worker.address);
    proxy.toServer = (datagram) => (datagram.length > 1_200 ? [] : [datagram]);
    try {
      const workers = (await client.members({ timeoutMs: 60_000 })).filter(({ id }) => id === worker.id);
      const proxied = workers.map((member) => ({ ...member, address: formatAddress(proxy.address) }));
      const [reach] = await client.reach(proxied, 60_000);
      expect(reach).to.deep.equal({ to: worker.id, problems: [], datagrams: { bytes: 1_200, bytesMax: 1_350 } });
    } finally {
      proxy.close();
    }
  });

  it('lacks bulk when the second UDP port of a node does not answer', async () => {
    const world = new MemoryWorld();
    const rpc = world.serve(implementNodeService({ reporter: {} as NodeReporter, directors: () => [] }), {
      bulkPort: () => 9,
    });
    world.serverEndpoint.listen((connection) => rpc.accept(connection));
    const channels = new ChannelPool(() => world.channel({ bulkEndpoint: world.clientEndpoint }), world.clock);
    const { host, port } = world.serverEndpoint.address;
    const member = { id: 'w1', role: 'worker', address: formatAddress({ host, port }) } as const;
    const [reach] = await world.run(reachAll(channels, [member], 3_000));
    expect(reach?.problems.map(({ trafficClass, address }) => [trafficClass, address])).to.deep.equal([
      ['bulk', formatAddress({ host, port: 9 })],
    ]);
    await world.run(channels.close());
    await world.close();
  });
});

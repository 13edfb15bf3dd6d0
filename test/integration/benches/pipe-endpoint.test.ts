import { expect } from 'chai';
import { BenchCertificates } from '../../../benches/harness/certificates.js';
import { Echo, echoHandlers } from '../../../benches/systems/flotilla/echo-service.js';
import { PARTS } from '../../../benches/systems/flotilla/endpoint.js';
import { rewire, WIRINGS, type Wiring } from '../../../benches/systems/isolation/wiring.js';
import { parseOptions } from '../../../src/config/index.js';
import { channelOpener, closeSockets, type NodeRuntime, openNode, RpcServer } from '../../../src/node/index.js';
import { implement, serviceClient } from '../../../src/rpc/index.js';

describe('the director transports of the isolation benchmark', () => {
  const certificates = new BenchCertificates();
  const settings = parseOptions({ network: { isolation: 'streams' } });
  const nodes: NodeRuntime[] = [];
  const open = async (role: 'director' | 'client', wiring: Wiring): Promise<NodeRuntime> => {
    const tls = await certificates.issue(role, role);
    const own = { id: undefined, listen: { host: '127.0.0.1', port: 0 }, bulkPort: 0, sessions: undefined };
    const node = await rewire(await openNode({ ...own, role, tls, settings, logger: PARTS.logger }), wiring, tls, 0);
    nodes.push(node);
    return node;
  };
  afterEach(() => Promise.all(nodes.splice(0).map((node) => closeSockets(node, 'the test is over'))));

  for (const [name, wiring] of Object.entries(WIRINGS).filter(([, { carrier }]) => carrier !== undefined)) {
    it(`${name} carries calls and streams that are larger than its window`, async () => {
      const { identity, endpoint, bulkEndpoint } = await open('director', wiring);
      const services = [implement(Echo, echoHandlers)];
      const server = new RpcServer({ ...PARTS, identity, services, bulkPort: () => bulkEndpoint?.address.port });
      for (const each of [endpoint, bulkEndpoint]) each?.listen((connection) => server.accept(connection));
      const client = await open('client', wiring);
      const channel = channelOpener(client, settings)({ address: endpoint.address, role: 'director', id: undefined });
      try {
        const echo = serviceClient(Echo, channel);
        const long = Buffer.alloc(3_000_000, 'seven b');
        expect(long.equals(await echo.echo(long, { waitForReady: true }))).to.equal(true);
        expect(await echo.sink([long, long])).to.equal(2);
        expect([...endpoint.connections()]).to.have.length(1);
      } finally {
        await channel.close();
      }
    });
  }
});

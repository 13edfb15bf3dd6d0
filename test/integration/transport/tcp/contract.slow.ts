import { transportContract } from '../../../../src/testing/index.js';
import type { Endpoint } from '../../../../src/transport/index.js';
import { QuicWorld } from '../../rpc/world.js';
import { flowContract } from '../flow-contract.js';
import { closeTcpEndpoints, tcpEndpoint } from './support.js';

const LIMITS = { streamsMax: 20, streamWindowBytes: 256 * 1024 };

flowContract('TCP transport', async () => {
  // Calls need no datagrams.
  const endpoints = [await tcpEndpoint('worker', 'w1'), await tcpEndpoint('client', 'c1')];
  return new QuicWorld(...(endpoints as unknown as [Endpoint, Endpoint]));
});

transportContract(
  'TCP transport',
  async (timeouts) => {
    const transport = { ...LIMITS, ...timeouts };
    const server = await tcpEndpoint('worker', 'w1', { transport });
    const client = await tcpEndpoint('client', 'c1', { transport });
    return {
      server,
      client,
      serverIdentity: server.identity,
      clientIdentity: client.identity,
      ...LIMITS,
      // The client's endpoint is bound, and refuses every connection.
      closedAddress: client.address,
      close: closeTcpEndpoints,
    };
  },
  { earlyData: true, datagrams: true },
);

import { transportContract } from '../../../../src/testing/index.js';
import { closeTcpEndpoints, tcpEndpoint } from './support.js';

const LIMITS = { streamsMax: 20, streamWindowBytes: 256 * 1024 };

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

import { UdpProxy } from '../../../../src/testing/index.js';
import { SILENT_CONNECTION_HANDLER } from '../../../../src/transport/connection.js';
import type { QuicConnection } from '../../../../src/transport/quic/connection/connection.js';
import { closeEndpoints, connect, endpoint, openStream, until, write } from './support.js';

describe('The congestion window of a bulk connection between directors', () => {
  afterEach(closeEndpoints);

  it('grows on a path that loses 2 % of its datagrams at random', async () => {
    const transport = { datagramBytesMax: 1_350, longPackets: 'off', handshakeTimeoutMs: 60_000 } as const;
    const options = { transport, trafficClass: 'bulk' } as const;
    const server = await endpoint('director', 'd1', options);
    server.listen(() => SILENT_CONNECTION_HANDLER);
    const path = { delayMs: 20, lossRate: 0.02 };
    const proxy = await UdpProxy.start({ target: server.address, path, seed: 1, hasExactDelays: false });
    try {
      const client = await endpoint('director', 'd2', options);
      const connection = await connect(client, server, { address: proxy.address, rttMs: 40 }).open();
      const { native } = connection as QuicConnection;
      // After 30 losses, CUBIC's window has about 10 datagrams.
      const hasGrown = () => native!.stats().lost > 30 && native!.pathStats()!.cwnd > 50 * 1_350;
      write(openStream(connection), 'x'.repeat(20_000_000));
      await until('a window of 50 datagrams', hasGrown);
    } finally {
      await proxy.close();
    }
  });
});

import { expect } from 'chai';
import { formatAddress } from '../../../src/base/index.js';
import { parseOptions } from '../../../src/config/index.js';
import { ClusterClient, Director, defineService, implement, silentLogger, unary, Worker } from '../../../src/index.js';
import { channelOpener, closeSockets, openNode } from '../../../src/node/index.js';
import { serviceClient } from '../../../src/rpc/index.js';
import { pemFor } from '../transport/quic/support.js';
import { failureOf } from './world.js';

const Orders = defineService('orders', { place: unary<number, number>() });
const services = [implement(Orders, { place: (order) => order })];
const CASES = (['quic', 'tcp'] as const).flatMap((protocol) => [
  { limit: 'rpc.connectionsPerPeerMax', options: { transport: { protocol }, rpc: { connectionsPerPeerMax: 1 } } },
  { limit: 'transport.connectionsMax', options: { transport: { protocol, connectionsMax: 1 } } },
]);

for (const { limit, options } of CASES) {
  const transport = { protocol: options.transport.protocol };
  const named = `the limit ${limit} (1) of d1 is reached`;

  describe(`a director at ${limit} over ${transport.protocol}`, () => {
    const closers: (() => Promise<void>)[] = [];
    afterEach(async () => {
      for (const close of closers.splice(0).reverse()) await close();
    });

    /** Starts a director, and takes its only connection with a certificate of this role. */
    async function fullDirector(role: 'client' | 'worker') {
      const logger = recordingLogger();
      const own = { listen: '127.0.0.1:0', tls: await pemFor('director', 'd1'), services, logger };
      const director = await Director.start({ ...options, ...own });
      closers.push(() => director.close());
      const tls = await pemFor(role, 'shared');
      const settings = parseOptions({ transport, retry: { attemptsMax: 1 } });
      const sockets = { listen: { host: '127.0.0.1', port: 0 }, bulkPort: 0, sessions: 'memory' };
      async function newProcess() {
        const runtime = await openNode({ ...sockets, role, id: undefined, tls, settings, logger: silentLogger });
        closers.push(() => closeSockets(runtime, 'the test has ended'));
        return () => {
          const channel = channelOpener(
            runtime,
            settings,
          )({ address: director.address, role: 'director', id: undefined });
          closers.push(() => channel.close());
          return channel;
        };
      }
      const openChannel = await newProcess();
      // Any answer shows that the connection is open, also one that denies the permission.
      await Promise.allSettled([serviceClient(Orders, openChannel()).place(1)]);
      return { address: formatAddress(director.address), tls, logger, openChannel, newProcess };
    }

    it('names the limit after a full and a resumed handshake, and the call counts as not executed', async () => {
      const { openChannel, newProcess, logger } = await fullDirector('client');
      for (const open of [await newProcess(), openChannel]) {
        const channel = open();
        const error = await failureOf(serviceClient(Orders, channel).place(2));
        if (open === openChannel && transport.protocol === 'quic') expect(channel.counters.earlyData).to.equal(1);
        expect(error.message).to.contain(named);
        expect(error).to.include({ maybeExecuted: false });
      }
      expect(logger.lines.join()).to.contain(named);
    });

    it('is named in the log and the error of a worker', async () => {
      const { address, tls } = await fullDirector('worker');
      const logger = recordingLogger();
      const given = { join: address, listen: '127.0.0.1:0', tls, transport, services, logger };
      const error = await failureOf(Worker.start({ ...given, registerTimeoutMs: 4_000 }));
      expect(error.message).to.contain(named);
      expect(logger.lines.join()).to.contain(named);
    });

    it('is named in the log and the error of a client', async () => {
      const { address, tls } = await fullDirector('client');
      const logger = recordingLogger();
      const given = { directors: address, tls, transport, logger };
      const error = await failureOf(ClusterClient.connect({ ...given, connectTimeoutMs: 2_000 }));
      expect(error.message).to.contain(named);
      expect(logger.lines.filter((line) => line.includes(named))).to.have.length(1);
    });
  });
}

function recordingLogger() {
  const lines: string[] = [];
  return { ...silentLogger, lines, warn: (fields: object) => void lines.push(JSON.stringify(fields)) };
}

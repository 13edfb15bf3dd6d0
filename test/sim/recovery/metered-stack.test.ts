import { expect } from 'chai';
import { CLOSE_CODES } from '../../../src/base/index.js';
import { createMemoryNetwork, SimulatedClock, testIdentity } from '../../../src/testing/index.js';
import { SILENT_CONNECTION_HANDLER } from '../../../src/transport/connection.js';
import { CpuQuota } from './cpu-quota.js';
import { MeteredProcess } from './metered-process.js';
import { MeteredStack } from './metered-stack.js';
import { MEASURED, PRICES, type Protocol } from './prices.js';

function dial(protocol: Protocol) {
  const clock = new SimulatedClock();
  const network = createMemoryNetwork({ clock, latencyMs: 1 });
  const start = (id: string) => {
    const process = new MeteredProcess(clock, new CpuQuota(clock));
    const stack = new MeteredStack(protocol, process, () => undefined);
    return { process, endpoint: network.createEndpoint({ identity: testIdentity('worker', id), process, stack }) };
  };
  const client = start('w1');
  const server = start('w2');
  server.endpoint.listen(() => SILENT_CONNECTION_HANDLER);
  const target = { address: server.endpoint.address, role: 'worker' } as const;
  const connection = client.endpoint.connect(target, SILENT_CONNECTION_HANDLER);
  const close = (): void => client.process.defer(() => connection.close(CLOSE_CODES.NONE, 'done'));
  return { clock, client: client.process, server: server.process, connection, close };
}

for (const protocol of ['quic', 'tcp'] as const) {
  describe(`a simulated handshake over ${protocol}`, () => {
    it('costs each side what was measured, within 10 %', async () => {
      const { clock, client, server, connection, close } = dial(protocol);
      await clock.advance(100);
      expect(connection.state).to.equal('open');
      close();
      await clock.advance(100);
      const { clientMs, serverMs } = MEASURED[protocol].full;
      expect(client.cpuMs).to.be.closeTo(clientMs, clientMs / 10);
      expect(server.cpuMs).to.be.closeTo(serverMs, serverMs / 10);
    });

    it('waits for a paused server, which pays for it although the client has abandoned it', async () => {
      const { clock, server, connection, close } = dial(protocol);
      server.pause();
      await clock.advance(500);
      expect(connection).to.include({ state: 'connecting', heardMs: 0, isAnswered: protocol === 'tcp' });
      close();
      await clock.advance(500);
      expect(server.cpuMs).to.be.below(PRICES[protocol].answerMs);
      server.resume();
      await clock.advance(100);
      expect(server.cpuMs).to.be.above(PRICES[protocol].answerMs);
    });
  });
}

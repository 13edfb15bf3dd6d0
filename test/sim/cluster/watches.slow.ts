import { expect } from 'chai';
import type { ClusterClient } from '../../../src/client/index.js';
import { watched } from './audience.js';

describe('watches of the metadata, in virtual time', () => {
  it('share one heartbeat for each connection while nothing changes', async () => {
    const { cluster, director, clients, audience } = await watched('idle', 20, 50);
    const { counters } = cluster.endpoint(director);
    const before = counters.datagramsSent + counters.datagramsReceived;
    await cluster.clock.advance(60_000);
    const perSecond = (counters.datagramsSent + counters.datagramsReceived - before) / 60;
    expect(perSecond, 'with the watches of the registry').to.be.within(1, 50);
    await cluster.run(clients[0]!.metadata.put('round', '1'));
    await cluster.until(() => audience.knows(1), 100);
  });

  it('do not make their client redial a silent director repeatedly, which would add to its load', async () => {
    const { cluster, director, clients, audience } = await watched('patience', 1, 50);
    const [client] = clients as [ClusterClient];
    await cluster.run(client.metadata.put('round', '1'));
    const { counters } = cluster.endpoint(client);
    const dialed = () => counters.connectionsOpened + counters.handshakesFailed;
    const before = dialed();
    cluster.pause(director);
    const written = client.metadata.put('round', '2', { timeoutMs: 60_000 });
    await cluster.clock.advance(20_000);
    expect(dialed() - before).to.be.within(1, 6);
    cluster.resume(director);
    await cluster.run(written, 2_000);
    await cluster.until(() => audience.knows(2), 2_000);
  });

  it('resume within seconds when their director continues after a pause', async () => {
    const { cluster, director, clients, audience } = await watched('standstill', 20, 50);
    for (let round = 1; round <= 5; round += 1) {
      cluster.pause(director);
      await cluster.clock.advance(2_000 * round);
      cluster.resume(director);
      await cluster.run(clients[0]!.metadata.put('round', String(round)), 5_000);
      await cluster.until(() => audience.knows(round), 5_000);
    }
  });
});

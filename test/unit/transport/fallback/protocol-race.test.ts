import { expect } from 'chai';
import { silentLogger } from '../../../../src/base/index.js';
import { SimulatedClock } from '../../../../src/testing/index.js';
import { type Connection, SILENT_CONNECTION_HANDLER } from '../../../../src/transport/connection.js';
import { ProtocolRace } from '../../../../src/transport/fallback/protocol-race.js';
import { TcpPeers } from '../../../../src/transport/fallback/tcp-peers.js';

/** An endpoint whose handshakes never complete. */
function stuck(cause: string) {
  return { connect: () => ({ state: 'connecting', heardMs: 0, whyNotOpen: () => cause }) as unknown as Connection };
}

async function causeWith(isAccepted: boolean): Promise<string> {
  const clock = new SimulatedClock();
  const quic = stuck('no answer: UDP may be blocked');
  const probe = () => ({ isAccepted, cancel: () => {} });
  const context = {
    quic,
    probe,
    handshakeTimeoutMs: 5_000,
    tcp: async () => stuck('unused'),
    peers: new TcpPeers(quic, clock, silentLogger),
    clock,
  };
  const target = { address: { host: '10.0.0.2', port: 2 }, role: 'director' } as const;
  const race = new ProtocolRace(context, target, SILENT_CONNECTION_HANDLER);
  await clock.advance(1_000);
  return race.whyNotOpen(1_000);
}

describe('A race in which neither protocol connects', () => {
  it('reports a slow peer, and not UDP, if the TCP port accepts connections', async () => {
    const slow = 'the TCP port accepts connections, but the peer is paused or overloaded';
    expect(await causeWith(true)).to.equal(`no connection within 1000 ms: ${slow}`);
  });

  it('reports the cause of QUIC if TCP gets no answer either', async () => {
    expect(await causeWith(false)).to.equal('no answer: UDP may be blocked');
  });
});

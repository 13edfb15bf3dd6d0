import { expect } from 'chai';
import { SimulatedClock } from '../../../../../src/testing/index.js';
import { type PathContext, QuicPath } from '../../../../../src/transport/quic/connection/path.js';

const SERVER = { host: '192.0.2.1', port: 7401 };

/** The cause that a client reports if its server answers nothing but the small probes from `upMs` on. */
function causeWithServerUpAt(upMs: number): string {
  const clock = new SimulatedClock();
  const context = { clock, address: { host: '192.0.2.2', port: 50_000 }, socket: { sendBytes: () => undefined } };
  const path = new QuicPath(context as unknown as PathContext, SERVER, true);
  for (let ms = 1_000; ms < 5_000; ms += 1_000) {
    path.probeIfUnresponsive(clock.nowMs() + ms);
    if (ms >= upMs) path.acceptsReset(SERVER.host, SERVER.port);
  }
  return path.whyNoHandshake(5_000);
}

describe('The path of a handshake that times out', () => {
  it('blames the packet size if the server was running when a full-size datagram left', () => {
    for (const upMs of [0, 2_000]) expect(causeWithServerUpAt(upMs)).to.match(/^packets too large/);
  });

  it('reports no answer if the server started after the last one', () => {
    expect(causeWithServerUpAt(3_400)).to.match(/^no answer/);
  });
});

import { expect } from 'chai';
import { SimulatedClock } from '../../../../../src/testing/index.js';
import { type PathContext, QuicPath } from '../../../../../src/transport/quic/connection/path.js';

const SERVER = { host: '192.0.2.1', port: 7401 };
/** When an unanswered handshake sends its full-size datagrams. */
const FULL_SIZE_MS = [0, 1_000, 3_000, 7_000];
const SLOW = /the peer answers, but .* overloaded$/;

/**
 * The cause that a client reports if its server sends nothing but resets. The client probes at 700 ms and then every
 * second, and `resetsAfter` says how many resets arrive until the next probe.
 */
function causeOf(resetsAfter: readonly number[]): string {
  const clock = new SimulatedClock();
  const context = { clock, address: { host: '192.0.2.2', port: 50_000 }, socket: { sendBytes: () => undefined } };
  const path = new QuicPath(context as unknown as PathContext, SERVER, true);
  for (const [probe, resets] of resetsAfter.entries()) {
    const ms = 700 + 1_000 * probe;
    path.probeIfUnresponsive(clock.nowMs() + ms, 1_200 * FULL_SIZE_MS.filter((sentMs) => sentMs < ms).length);
    for (let reset = 0; reset < resets; reset += 1) path.acceptsReset(SERVER.host, SERVER.port);
  }
  return path.whyNoHandshake(1_000 * resetsAfter.length);
}

describe('The path of a handshake that times out', () => {
  it('blames the packet size if the server keeps answering probes after a full-size datagram', () => {
    expect(causeOf([1, 1])).to.match(/^packets too large/);
    expect(causeOf([0, 1, 1, 1, 1]), 'a server that started late').to.match(/^packets too large/);
    expect(causeOf([1, 1, 0, 0, 1]), 'lost probes').to.match(/^packets too large/);
  });

  it('reports a slow server if it answers several probes together, or only now and then', () => {
    expect(causeOf([5])).to.match(SLOW);
    expect(causeOf([0, 5, 0, 0, 0])).to.match(SLOW);
    expect(causeOf([1, 0, 2, 0, 2])).to.match(SLOW);
  });

  it('does not blame the packet size if the server started after the last full-size datagram', () => {
    expect(causeOf([0, 0, 0, 0, 1, 1, 1])).to.match(SLOW);
  });

  it('reports no answer if there was none', () => {
    expect(causeOf([0, 0, 0, 0, 0])).to.match(/^no answer/);
  });
});

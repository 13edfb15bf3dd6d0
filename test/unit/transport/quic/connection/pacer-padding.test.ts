import { expect } from 'chai';
import { PacerPadding } from '../../../../../src/transport/quic/connection/pacer-padding.js';
import type { NativeConnection } from '../../../../../src/transport/quic/native.js';

/** Returns how many frames a connection with a reduced window queues, and how many packets must be small. */
function paddingOf(pmtu: number, stats: { recv: number; lost: number; lostBytes: number }) {
  let queued = 0;
  const native = {
    pathStats: () => ({ pmtu, cwnd: 7 * pmtu, rtt: 1 }),
    stats: () => stats,
    isEstablished: () => true,
    dgramMaxWritableLen: () => 1_100,
    dgramSend: () => (queued += 1),
    dgramSendQueueLen: () => queued,
  } as unknown as NativeConnection;
  const padding = new PacerPadding();
  padding.check(native, 100);
  const small = padding.fill(native);
  return { queued, small };
}

describe('the padding after an early loss', () => {
  it('starts immediately on a network, in packets that every path carries', () => {
    for (const pmtu of [1_350, 16_383]) {
      expect(paddingOf(pmtu, { recv: 5, lost: 1, lostBytes: 300 })).to.deep.equal({ queued: 4, small: 4 });
    }
  });

  it('spares a peer on loopback that hardly answers', () => {
    expect(paddingOf(65_507, { recv: 5, lost: 1, lostBytes: 300 }).queued).to.equal(0);
  });

  it('uses full-size packets on loopback until one is lost', () => {
    expect(paddingOf(65_507, { recv: 100, lost: 1, lostBytes: 300 })).to.deep.equal({ queued: 48, small: 0 });
    expect(paddingOf(65_507, { recv: 100, lost: 2, lostBytes: 16_300 })).to.deep.equal({ queued: 4, small: 4 });
  });
});

import { expect } from 'chai';
import { LongPackets } from '../../../../../src/transport/quic/connection/long-packets.js';

describe('LongPackets', () => {
  /** Sends ten packets in each millisecond in which it may. Returns the lengths of the pauses. */
  function pausesOf(durationMs: number, lossAt: (nowMs: number) => number, isLongPath = false): number[] {
    let lost = 0;
    const packets = new LongPackets(() => Math.floor(lost), -1);
    const pauses: number[] = [];
    let pausedMs = 0;
    for (let nowMs = 0; nowMs < durationMs; nowMs += 1) {
      if (!packets.areAllowed(nowMs, nowMs)) {
        pausedMs += 1;
        continue;
      }
      if (pausedMs > 0) pauses.push(pausedMs);
      pausedMs = 0;
      for (let i = 0; i < 10; i += 1) packets.onSent(isLongPath);
      lost += 10 * lossAt(nowMs);
    }
    return pauses;
  }

  it('continue despite the few losses that congestion control causes', () => {
    expect(pausesOf(10_000, () => 0.02)).to.deep.equal([]);
  });

  it('pause from 1 % loss on a long path', () => {
    expect(pausesOf(10_000, () => 0.009, true)).to.deep.equal([]);
    expect(pausesOf(1_200, () => 0.02, true)).to.deep.equal([250, 500]);
  });

  it('continue when a small socket buffer drops dozens at a time', () => {
    expect(pausesOf(10_000, (nowMs) => (nowMs % 200 === 199 ? 4 : 0))).to.deep.equal([]);
  });

  it('pause for longer and longer on a path that loses many', () => {
    expect(pausesOf(100_000, () => 0.11)).to.deep.equal([250, 500, 1_000, 2_000, 4_000, 8_000, 16_000, 32_000, 32_000]);
  });

  it('begin with a short pause again after the path was good', () => {
    const isBad = (nowMs: number) => nowMs < 1_000 || (nowMs > 5_000 && nowMs < 5_100);
    expect(pausesOf(10_000, (nowMs) => (isBad(nowMs) ? 0.5 : 0))).to.deep.equal([250, 500, 1_000, 250]);
  });

  it('query the losses rarely while few are sent, and never while none are', () => {
    let asked = 0;
    const packets = new LongPackets(() => 0 * ++asked, -1);
    for (let nowMs = 0; nowMs < 2_000; nowMs += 10) {
      packets.areAllowed(nowMs, nowMs);
      if (nowMs < 1_000) packets.onSent(false);
    }
    expect(asked).to.equal(11);
  });

  it('wait until the peer has answered the end of the handshake', () => {
    const packets = new LongPackets(() => 0, 1_000);
    expect([packets.areAllowed(1_001, 999), packets.areAllowed(1_002, 1_002)]).to.deep.equal([false, true]);
  });

  it('are not used for the probes after a timeout', () => {
    const packets = new LongPackets(() => 0, 0);
    packets.onTimeout();
    expect([packets.areAllowed(10, 10), packets.areAllowed(11, 11)]).to.deep.equal([false, true]);
  });
});

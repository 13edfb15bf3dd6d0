import { expect } from 'chai';
import { loopBudget } from '../../../../../src/base/index.js';
import { SimulatedClock } from '../../../../../src/testing/index.js';
import { TransferSlice } from '../../../../../src/transport/quic/socket/datagram-socket.js';

describe('TransferSlice', () => {
  /** The length of a slice that begins when others have had `othersMs`, in steps of 10 us. */
  function lengthUs(othersMs: number, hasLongPackets: boolean): number {
    const slice = new TransferSlice(loopBudget(new SimulatedClock(), 'bulk'));
    slice.isOver(0);
    slice.begin(othersMs, hasLongPackets);
    let us = 0;
    while (!slice.isOver(othersMs + (us + 1) / 1_000)) us += 10;
    return us;
  }

  it('is half a millisecond for ordinary packets', () => {
    expect([0, 10].map((othersMs) => lengthUs(othersMs, false))).to.deep.equal([500, 500]);
  });

  it('is a quarter of what others took for long packets, within bounds', () => {
    expect([0, 0.8, 10].map((othersMs) => lengthUs(othersMs, true))).to.deep.equal([50, 200, 500]);
  });
});

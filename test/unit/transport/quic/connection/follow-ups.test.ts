import { expect } from 'chai';
import { nodeId } from '../../../../../src/base/index.js';
import { SimulatedClock } from '../../../../../src/testing/index.js';
import { type FollowUpContext, FollowUps } from '../../../../../src/transport/quic/connection/follow-ups.js';
import type { NativeStats } from '../../../../../src/transport/quic/native.js';

describe('FollowUps', () => {
  let clock: SimulatedClock;
  let lastLossMs: FollowUpContext['lastLossMs'];

  beforeEach(() => {
    clock = new SimulatedClock();
    lastLossMs = new Map();
  });

  function open({ peer = 'd2', isBulk = false, lost = 0 } = {}) {
    const counts = { lost, pings: 0, statsReads: 0 };
    const native = {
      stats: () => {
        counts.statsReads += 1;
        return { lost: counts.lost } as NativeStats;
      },
      sendAckEliciting: () => {
        counts.pings += 1;
      },
    };
    const connection = { native, usable: true, heardMs: clock.nowMs(), requestFlush: () => undefined };
    const followUps = new FollowUps(connection, nodeId(peer), { clock, isBulk, lastLossMs });
    /** Writes to a peer that responds. Returns the number of PINGs in the next `waitMs`. */
    const write = async (isControl = true, waitMs = 100): Promise<number> => {
      counts.pings = 0;
      connection.heardMs = clock.nowMs();
      followUps.onWritten(isControl);
      await clock.advance(waitMs);
      return counts.pings;
    };
    return { counts, connection, followUps, write };
  }

  it('ignores the losses of the handshake', async () => {
    expect(await open({ lost: 2 }).write()).to.equal(0);
  });

  it('sends three PINGs after each control message for 30 s after a loss, and none after data', async () => {
    const { counts, write } = open();
    expect(await write()).to.equal(0);
    counts.lost += 1;
    expect([await write(), await write(false, 29_000), await write(true, 1_000)]).to.deep.equal([3, 0, 3]);
    expect(await write()).to.equal(0);
  });

  it('applies the losses of a bulk connection only to the main connections with the same peer', async () => {
    const [bulk, main, other] = [open({ isBulk: true }), open(), open({ peer: 'd3' })];
    bulk.counts.lost += 1;
    expect([await bulk.write(), await main.write(), await other.write()]).to.deep.equal([0, 3, 0]);
  });

  it('follows only the last message of a busy connection, and rarely reads its statistics', async () => {
    const { counts, write } = open();
    counts.lost += 1;
    for (let message = 0; message < 101; message += 1) expect(await write(true, 1)).to.equal(0);
    expect(await write()).to.equal(3);
    expect(counts.statsReads).to.be.below(10);
  });

  it('sends nothing to a silent peer', async () => {
    const { counts, followUps } = open();
    counts.lost += 1;
    await clock.advance(1_000);
    followUps.onWritten(true);
    await clock.advance(100);
    expect(counts.pings).to.equal(0);
  });

  it('stops when the connection closes', async () => {
    const { counts, connection, write } = open();
    counts.lost += 1;
    await write(true, 3);
    connection.usable = false;
    await clock.advance(100);
    expect(counts.pings).to.equal(1);
  });
});

import { expect } from 'chai';
import { SimulatedClock } from '../../../../../src/testing/index.js';
import { AckDelay, LateAcks } from '../../../../../src/transport/quic/connection/ack-delay.js';

describe('LateAcks', () => {
  it('lets an acknowledgement leave alone within the 25 ms that peers expect, and then needs no timer', async () => {
    const clock = new SimulatedClock();
    const lateAcks = new LateAcks(clock);
    const sentMs: number[] = [];
    const ackDelay = new AckDelay();
    const connection = {
      ackDelay,
      requestFlush: () => {
        sentMs.push(clock.nowMs());
        ackDelay.onSent();
      },
    };
    ackDelay.onSent();
    for (const startMs of [0, 1_000]) {
      await clock.advance(startMs - clock.nowMs());
      ackDelay.onDatagram(100, true);
      expect(ackDelay.next()).to.equal('wait');
      lateAcks.add(connection);
      await clock.advance(500);
      expect(sentMs.pop()).to.be.within(startMs + 1, startMs + 25);
      expect(sentMs).to.deep.equal([]);
      expect(clock.timersPending).to.equal(0);
    }
  });
});

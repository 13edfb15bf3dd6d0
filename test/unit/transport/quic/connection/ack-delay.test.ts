import { expect } from 'chai';
import { SimulatedClock } from '../../../../../src/testing/index.js';
import { AckDelay, DelayedAcks } from '../../../../../src/transport/quic/connection/ack-delay.js';

const SHORT = 100;
const LONG = 1_200;

describe('AckDelay', () => {
  let ackDelay: AckDelay;

  beforeEach(() => {
    ackDelay = new AckDelay();
    ackDelay.onSent();
  });

  /** Advances time by the maximum acknowledgement delay. Returns whether it must then be sent. */
  const passTime = (): boolean => ackDelay.isOverdue() || ackDelay.isOverdue();

  it('sends in the first event-loop iteration', () => {
    expect(new AckDelay().next()).to.equal('send');
  });

  it('delays the acknowledgement of a small datagram so that it can be piggybacked', () => {
    ackDelay.onDatagram(SHORT, true);
    expect([ackDelay.next(), ackDelay.next()]).to.deep.equal(['wait', 'nothing']);
    expect(ackDelay.isWaiting).to.equal(true);
    ackDelay.onSent();
    expect(ackDelay.isWaiting).to.equal(false);
    expect(passTime()).to.equal(false);
  });

  it('acknowledges long packets in the first iteration that brings none, or after 256 KiB', () => {
    ackDelay.onDatagram(16_000, true);
    expect([ackDelay.next(), ackDelay.next()]).to.deep.equal(['again', 'send']);
    ackDelay.onSent();
    const polls = Array.from({ length: 17 }, () => {
      ackDelay.onDatagram(16_000, true);
      return ackDelay.next();
    });
    expect(polls).to.deep.equal([...Array(16).fill('again'), 'send']);
  });

  it('sends immediately after a long packet if bytes wait, because it may have opened the window for them', () => {
    ackDelay.onDatagram(16_000, true);
    expect(ackDelay.next(true)).to.equal('send');
  });

  it('sends it alone after one to two intervals', () => {
    ackDelay.onDatagram(SHORT, true);
    ackDelay.next();
    expect([ackDelay.isOverdue(), ackDelay.isWaiting]).to.deep.equal([false, true]);
    expect([ackDelay.isOverdue(), ackDelay.isWaiting]).to.deep.equal([true, false]);
  });

  it('does not delay a reply that is ready', () => {
    ackDelay.onDatagram(SHORT, true);
    ackDelay.requestSend();
    expect(ackDelay.next()).to.equal('send');
  });

  it('acknowledges every eighth small datagram immediately', () => {
    const next = Array.from({ length: 8 }, () => {
      ackDelay.onDatagram(SHORT, true);
      return ackDelay.next();
    });
    expect(next).to.deep.equal(['wait', ...Array.from({ length: 6 }, () => 'nothing'), 'send']);
  });

  it('does not wait before the connection is open', () => {
    ackDelay.onDatagram(SHORT, false);
    expect(ackDelay.next()).to.equal('send');
  });

  it('acknowledges a transfer immediately, including its short tail: the sender may be waiting for window', () => {
    const isWait = [LONG, SHORT, SHORT, SHORT, SHORT, SHORT, SHORT, SHORT, SHORT, SHORT].map((bytes) => {
      ackDelay.onDatagram(bytes, true);
      const next = ackDelay.next();
      ackDelay.onSent();
      return next === 'wait';
    });
    expect(isWait).to.deep.equal([...Array.from({ length: 9 }, () => false), true]);
  });

  it('does not wait after a datagram without user data: it may have opened the window for waiting bytes', () => {
    ackDelay.onDatagram(SHORT, true);
    ackDelay.onNothingDelivered();
    expect(ackDelay.next()).to.equal('send');
  });

  it('does not take back an answer that was sent while the datagram was read', () => {
    ackDelay.onDatagram(SHORT, true);
    ackDelay.onSent();
    ackDelay.onNothingDelivered();
    expect(ackDelay.next()).to.equal('nothing');
  });

  it('sends if bytes wait, also while an acknowledgement does', () => {
    ackDelay.onDatagram(SHORT, true);
    expect(ackDelay.next(true)).to.equal('send');
    ackDelay.onSent();
    ackDelay.onDatagram(SHORT, true);
    ackDelay.next();
    ackDelay.onDatagram(SHORT, true);
    expect(ackDelay.next(true)).to.equal('send');
  });

  describe('after a large message that has arrived whole', () => {
    function receiveMessage(datagrams = 40) {
      for (let i = 0; i < datagrams; i += 1) ackDelay.onDatagram(LONG, true);
      ackDelay.onWholeMessage();
      return ackDelay.next();
    }

    it('waits for the answer, also with a small message behind it', () => {
      expect(receiveMessage()).to.equal('wait');
      ackDelay.onDatagram(SHORT, true);
      expect([ackDelay.next(), ackDelay.isWaiting]).to.deep.equal(['nothing', true]);
    });

    it('waits no longer because further ones arrive', () => {
      receiveMessage();
      ackDelay.isOverdue();
      receiveMessage();
      expect(ackDelay.isOverdue()).to.equal(true);
    });

    it('stops waiting when a part of the next one arrives', () => {
      receiveMessage();
      ackDelay.onDatagram(SHORT, true);
      expect(ackDelay.next(false, true)).to.equal('send');
    });

    it('does not wait with more than 256 KiB', () => {
      expect([100, 100, 100].map(receiveMessage)).to.deep.equal(['wait', 'wait', 'send']);
    });

    it('does not wait if an earlier datagram has delivered nothing, as after a loss', () => {
      ackDelay.onDatagram(LONG, true);
      ackDelay.onNothingDelivered();
      expect(receiveMessage()).to.equal('send');
    });

    it('does not wait if its first part was acknowledged, so that the window of the stream grows', () => {
      ackDelay.onSent(true);
      expect(receiveMessage()).to.equal('send');
    });
  });

  /** Receives a datagram `count` times. Returns for each whether its acknowledgement waited. */
  function receive(count: number, hasAnswer: boolean): boolean[] {
    return Array.from({ length: count }, () => {
      ackDelay.onDatagram(SHORT, true);
      const isWait = ackDelay.next() === 'wait';
      if (isWait && !hasAnswer) expect(passTime()).to.equal(true);
      ackDelay.onSent();
      return isWait;
    });
  }

  it('stops waiting where answers do not come, and tries again now and then', () => {
    const waits = receive(100, false);
    expect(waits.slice(0, 5)).to.deep.equal([true, true, true, true, false]);
    expect(waits.filter(Boolean)).to.have.length(4 + 6);
  });

  it('waits again once an answer has come', () => {
    receive(20, false);
    expect(receive(32, true).slice(16)).to.deep.equal(Array.from({ length: 16 }, () => true));
  });
});

describe('DelayedAcks', () => {
  it('sends an acknowledgement alone within the 25 ms that peers expect, and then needs no timer', async () => {
    const clock = new SimulatedClock();
    const lateAcks = new DelayedAcks(clock);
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

import { expect } from 'chai';
import { SendBuffer } from '../../../../src/base/index.js';
import { ClientLane, type ClientLaneOwner, ClientLanes } from '../../../../src/rpc/channel/lane.js';
import type { TimestampClock } from '../../../../src/rpc/channel/timestamp-clock.js';
import type { Connection, Stream } from '../../../../src/transport/index.js';

describe('the requests of one event-loop iteration on a lane', () => {
  it('are sent immediately when a call is alone', () => {
    expect(sentAtOnce({ requests: 1, underWay: 0 })).to.deep.equal([1]);
  });

  it('wait for the end of the iteration when they are few', () => {
    expect(sentAtOnce({ requests: 15, underWay: 1 })).to.deep.equal([]);
  });

  it('wait for the end of the iteration while the peer has more requests than these to work on', () => {
    expect(sentAtOnce({ requests: 99, underWay: 100 })).to.deep.equal([]);
  });

  it('are sent when they are as many as those in flight', () => {
    expect(sentAtOnce({ requests: 350, underWay: 100 })).to.deep.equal([100, 300]);
  });

  it('wait while other servers have more requests than these to work on, even if a call is alone on its connection', () => {
    expect(sentAtOnce({ requests: 85, underWay: 0, elsewhere: 170 })).to.deep.equal([]);
  });

  it('are sent immediately when a call is alone on its connection, and other servers have few', () => {
    expect(sentAtOnce({ requests: 1, underWay: 0, elsewhere: 14 })).to.deep.equal([1]);
  });

  it('cause few send attempts when the connection accepts no bytes', () => {
    expect(sentAtOnce({ requests: 1_000, underWay: 100, isBlocked: true })).to.deep.equal([100, 300, 700]);
  });
});

describe('the lanes of a connection', () => {
  it('take turns, unless each call is alone', () => {
    const openStream = () => {
      const out = new SendBuffer();
      return { out, flush: () => out.clear(), setHandler: () => undefined };
    };
    const compression = { algorithm: 'gzip', aboveBytes: 0, streamsAboveBytes: 0 } as const;
    const [connection, timestamps] = [{ openStream } as unknown as Connection, {} as TimestampClock];
    const lanes = ClientLanes.open(connection, {} as ClientLaneOwner, 4, compression, timestamps)!;
    const lanesUsed = (isOnlyCall: boolean) => new Set(Array.from({ length: 8 }, () => lanes.next(isOnlyCall))).size;
    expect([lanesUsed(false), lanesUsed(true)]).to.deep.equal([4, 1]);
  });
});

/** Returns the numbers of the requests after which the lane did not wait for the end of the event-loop iteration. */
function sentAtOnce(turn: { requests: number; underWay: number; elsewhere?: number; isBlocked?: boolean }): number[] {
  const out = new SendBuffer();
  const sent: number[] = [];
  let made = 0;
  const flush = (now: boolean): void => {
    if (now) sent.push(made);
    if (now && turn.isBlocked !== true) out.clear();
  };
  const stream = { out, trafficClass: 'data', flush, setHandler: () => undefined } as unknown as Stream;
  const lane = new ClientLane(stream, {} as ClientLaneOwner);
  for (made = 1; made <= turn.requests; made += 1) {
    const mark = out.length;
    out.append(Buffer.of(1));
    lane.requested(mark, turn.underWay + made === 1, turn.underWay + made + (turn.elsewhere ?? 0));
  }
  return sent;
}

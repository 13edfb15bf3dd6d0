import { expect } from 'chai';
import { Prng } from '../../../../../src/base/index.js';
import { type PromotedConnection, Promotions } from '../../../../../src/transport/quic/connection/promotions.js';
import type { NativeStats } from '../../../../../src/transport/quic/native.js';
import { newConnectionId } from '../../../../../src/transport/quic/socket/connection-id.js';

const BUSY = 1_000_000;

describe('Promotions', () => {
  let connections: Set<PromotedConnection>;
  let promotions: Promotions;
  let nowMs: number;

  beforeEach(() => {
    connections = new Set();
    promotions = new Promotions(connections);
    nowMs = 0;
  });

  function dial({ port = 1, isGranted = true, datagramBytes = 1_350 } = {}) {
    const stats = { sent: 0, lost: 0 };
    let isReplaced = false;
    const connection = {
      native: { stats: () => stats as NativeStats, destinationId: () => newConnectionId(new Prng(1), isGranted) },
      remote: { host: '10.0.0.1', port },
      usable: true,
      datagramSize: { bytes: datagramBytes, bytesMax: 1_350 },
      transferredBytes: 0,
      onWornOut: () => {
        isReplaced = true;
      },
    };
    connections.add(connection);
    /** Returns whether the connection must be replaced after an interval with 1,000 packets. */
    const carry = (bytes: number, { lost = 0, elapsedMs = 1_000 } = {}): boolean => {
      isReplaced = false;
      nowMs += elapsedMs;
      connection.transferredBytes += bytes;
      stats.sent += 1_000;
      stats.lost += lost;
      promotions.check(connection, nowMs);
      return isReplaced;
    };
    return { isLong: promotions.add(connection, connection.remote, nowMs), carry };
  }

  it('replaces a busy connection once, with long packets only to that worker', () => {
    const { isLong, carry } = dial();
    expect([isLong, carry(BUSY - 1), carry(BUSY)]).to.deep.equal([false, false, true]);
    expect([dial().isLong, dial({ port: 2 }).isLong, carry(BUSY)]).to.deep.equal([true, false, false]);
  });

  it('does not take a burst for a rate', () => {
    expect(dial().carry(BUSY / 10, { elapsedMs: 10 })).to.equal(false);
  });

  it('keeps a connection whose worker does not grant long packets', () => {
    expect(dial({ isGranted: false }).carry(BUSY)).to.equal(false);
  });

  it('keeps a connection that had to reduce its datagram size', () => {
    expect(dial({ datagramBytes: 1_252 }).carry(BUSY)).to.equal(false);
  });

  it('keeps a connection while it loses more than 1 %', () => {
    const { carry } = dial();
    expect([carry(BUSY, { lost: 11 }), carry(BUSY, { lost: 10 })]).to.deep.equal([false, true]);
  });

  it('returns to ordinary packets 10 s after the connection was last busy', () => {
    dial().carry(BUSY);
    const { carry } = dial();
    expect([carry(BUSY), carry(0, { elapsedMs: 9_000 }), carry(0)]).to.deep.equal([false, false, true]);
    expect(dial().isLong).to.equal(false);
  });

  it('returns to ordinary packets for ten minutes after losses', () => {
    dial().carry(BUSY);
    expect(dial().carry(BUSY, { lost: 11 })).to.equal(true);
    const { isLong, carry } = dial();
    expect([isLong, carry(599 * BUSY, { elapsedMs: 599_000 }), carry(BUSY)]).to.deep.equal([false, false, true]);
  });

  it('stops promoting while replaced connections accumulate', () => {
    for (let kept = 0; kept < 3; kept += 1) dial();
    expect([dial().carry(BUSY), dial({ port: 2 }).carry(BUSY)]).to.deep.equal([false, true]);
  });
});

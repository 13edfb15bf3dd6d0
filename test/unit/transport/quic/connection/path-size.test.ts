import { expect } from 'chai';
import { Prng } from '../../../../../src/base/index.js';
import { PathSize } from '../../../../../src/transport/quic/connection/path-size.js';

describe('PathSize', () => {
  /** A sender that fills ten packets every 40 ms. Its timer fires if none arrives, and it learns of losses when a later one does. */
  function setUp(bytesMax: number, limit: number) {
    const random = new Prng(1);
    const path = { limit, lossRate: 0, messageBytes: Number.POSITIVE_INFINITY, nowMs: 0, smallest: bytesMax };
    const losses = { lost: 0, lostBytes: 0 };
    const size = new PathSize(bytesMax, { losses: () => ({ ...losses }), rttMs: () => 1 });
    let heardMs = 0;
    const unknown: number[] = [];
    const send = (packets: number): boolean => {
      let hasArrived = false;
      size.update(path.nowMs, heardMs);
      for (let packet = 0; packet < packets; packet += 1) {
        const bytes = Math.min(size.nextBytes, path.messageBytes);
        size.onPacket(bytes, path.nowMs);
        if (bytes > path.limit || random.chance(path.lossRate)) unknown.push(bytes);
        else hasArrived = true;
      }
      if (!hasArrived) return false;
      heardMs = path.nowMs + 1;
      losses.lost += unknown.length;
      for (const bytes of unknown.splice(0)) losses.lostBytes += bytes;
      return true;
    };
    const run = (durationMs: number): void => {
      for (const endMs = path.nowMs + durationMs; path.nowMs < endMs; path.nowMs += 40) {
        if (!send(10)) {
          path.nowMs += 30;
          size.onTimeout(path.nowMs);
          send(1);
        }
        path.smallest = Math.min(path.smallest, size.bytes);
      }
    };
    return { size, path, losses, run };
  }

  it('keeps the maximum on a path that loses 10 % of all packets', () => {
    const { path, run } = setUp(1_350, 1_472);
    path.lossRate = 0.1;
    run(600_000);
    expect(path.smallest).to.equal(1_350);
  });

  for (const [bytesMax, limit, found] of [
    [1_350, 1_200, 1_200],
    [1_350, 1_232, 1_232],
    [1_350, 1_272, 1_252],
    [8_972, 1_472, 1_452],
    [16_383, 8_972, 8_952],
  ] as const) {
    it(`finds ${found} of ${bytesMax} bytes on a path that carries ${limit}`, () => {
      const { size, run } = setUp(bytesMax, limit);
      run(900);
      expect(size).to.include({ bytes: found, isSettled: true });
    });
  }

  it('falls within half a second when the path shrinks after a long time', () => {
    const { size, path, run } = setUp(1_350, 1_472);
    run(60_000);
    path.limit = 1_252;
    run(500);
    expect(size.bytes).to.be.at.most(1_252);
  });

  it('probes a narrow path ever more rarely, and notices within ten minutes that it has grown', () => {
    const { size, path, losses, run } = setUp(1_350, 1_252);
    run(600_000);
    const { lost } = losses;
    run(1_200_000);
    expect(losses.lost - lost).to.equal(6);
    path.limit = 1_472;
    run(601_000);
    expect(size.bytes).to.equal(1_350);
  });

  it('returns to the maximum after an outage', () => {
    const { size, path, run } = setUp(1_350, 1_472);
    path.lossRate = 1;
    run(2_000);
    path.lossRate = 0;
    run(500);
    expect(size).to.include({ bytes: 1_350, isSettled: true });
  });

  it('adopts only the size that its probes had', () => {
    const { size, path, run } = setUp(1_350, 1_272);
    size.restart(0);
    path.messageBytes = 1_260;
    run(1_000);
    expect(size).to.include({ bytes: 1_260, isSettled: false });
  });
});

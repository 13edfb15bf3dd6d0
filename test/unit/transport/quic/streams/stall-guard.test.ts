import { expect } from 'chai';
import { StallGuard } from '../../../../../src/transport/quic/streams/stall-guard.js';

interface Round {
  readonly sentBytes?: number;
  /** `undefined` if the peer does not answer. */
  readonly readBytes?: number;
}

/** Makes a check every `intervalMs`, and returns the verdicts on the peer's answers. */
function verdicts(count: number, intervalMs: number, round: (at: number) => Round, guard = new StallGuard()): string[] {
  return Array.from({ length: count }, (_, at) => {
    const { sentBytes = 0, readBytes } = round(at);
    const isAnswered = guard.check(sentBytes) && readBytes !== undefined;
    return isAnswered ? guard.onReading(readBytes, sentBytes, at * intervalMs) : 'none';
  });
}

describe('StallGuard', () => {
  it('probes, and reports a stall 3 s after the peer has first read everything', () => {
    const all = verdicts(40, 100, () => ({ readBytes: 0 }));
    expect([all.indexOf('probe'), all.indexOf('stalled')]).to.deep.equal([2, 31]);
  });

  it('does not mistake the bytes of its probes for progress', () => {
    expect(verdicts(40, 100, (at) => ({ sentBytes: at, readBytes: at }))).to.include('stalled');
  });

  it('needs 8 answers, so a blocked event loop on either side is not a stall', () => {
    expect(verdicts(12, 60_000, () => ({ readBytes: 0 })).indexOf('stalled')).to.equal(8);
  });

  it('counts answers that arrive together once', () => {
    const guard = new StallGuard();
    verdicts(50, 100, () => ({}), guard);
    const late = Array.from({ length: 50 }, (_, at) => guard.onReading(0, 0, 5_000 + 100 * at));
    expect(new Set(late)).to.deep.equal(new Set(['wait']));
  });

  it('waits while the peer still receives bytes that were accepted earlier', () => {
    const all = verdicts(100, 100, (at) => ({ readBytes: at * 1_200 }));
    expect(new Set(all)).to.deep.equal(new Set(['none', 'wait']));
  });

  it('starts again after progress', () => {
    const all = verdicts(200, 100, (at) => ({ sentBytes: Math.floor(at / 25) * 2_000, readBytes: 0 }));
    expect(all).to.include('probe').and.not.include('stalled');
  });

  it('sends no probe if no bytes have waited since the last check', () => {
    const guard = new StallGuard();
    guard.check(0);
    guard.onDrained();
    expect(guard.check(10)).to.equal(false);
  });
});

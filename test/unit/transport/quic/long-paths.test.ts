import { expect } from 'chai';
import { LongPaths } from '../../../../src/transport/quic/long-paths.js';

describe('LongPaths', () => {
  const CASES: readonly (readonly [name: string, rttsMs: number[], isLong: boolean])[] = [
    ['takes an unknown path for a short one', [], false],
    ['takes a path for a long one from an RTT of 10 ms', [50, 10], true],
    ['corrects a slow handshake with one RTT below 10 ms', [50, 9.9], false],
    ['keeps a path short while its peer is busy', [1, 50], false],
  ];
  for (const [name, rttsMs, isLong] of CASES) {
    it(name, () => {
      const paths = new LongPaths();
      paths.record('10.0.0.2', () => (isLong ? 1 : 50), 0);
      for (const rttMs of rttsMs) paths.record('10.0.0.1', () => rttMs, 0);
      expect(paths.has('10.0.0.1')).to.equal(isLong);
    });
  }

  it('forgets a host ten minutes after its last connection', () => {
    const paths = new LongPaths();
    for (const host of ['10.0.0.1', '10.0.0.2']) paths.record(host, () => 50, 0);
    paths.record('10.0.0.1', () => 50, 599_999);
    expect(paths.has('10.0.0.2')).to.equal(true);
    paths.record('10.0.0.3', () => 50, 600_000);
    expect([paths.has('10.0.0.1'), paths.has('10.0.0.2')]).to.deep.equal([true, false]);
  });
});

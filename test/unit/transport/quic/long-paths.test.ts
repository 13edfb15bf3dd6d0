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

  it('forgets a host 10 to 20 minutes after its last connection', () => {
    const paths = new LongPaths();
    for (const host of ['10.0.0.1', '10.0.0.2']) paths.record(host, () => 50, 0);
    paths.record('10.0.0.1', () => 50, 600_000);
    expect(paths.has('10.0.0.2')).to.equal(true);
    paths.record('10.0.0.3', () => 50, 1_200_000);
    expect([paths.has('10.0.0.1'), paths.has('10.0.0.2')]).to.deep.equal([true, false]);
  });

  it('forgets a host among too many others, unless it is still connected', () => {
    const paths = new LongPaths();
    paths.record('gone', () => 50, 0);
    for (let host = 0; host < 140_000; host += 1) paths.record(host % 10_000 ? `${host}` : 'connected', () => 50, 0);
    expect([paths.has('connected'), paths.has('gone')]).to.deep.equal([true, false]);
  });
});

import { expect } from 'chai';
import { SimulatedClock } from '../../../../src/testing/index.js';
import { PeerCosts } from '../../../../src/transport/quic/peer-costs.js';

describe('the cost of a peer’s datagrams', () => {
  let clock: SimulatedClock;
  let nowMs: number;
  let cpuMs: number;
  let waitedMs: number;
  let costs: PeerCosts;

  beforeEach(() => {
    clock = new SimulatedClock();
    nowMs = 0;
    cpuMs = 0;
    waitedMs = 0;
    clock.nowMs = () => nowMs;
    costs = new PeerCosts(clock, () => ({ cpuMs, waitedMs }));
  });

  /** Makes native calls until the peer must be disconnected, and returns how many there were. */
  function callsUntilRefusal(
    tookMs: number,
    tookCpuMs: number,
    { bytes = 1_350, othersCpuMs = 0, callsMax = 100_000 } = {},
  ): number {
    for (let calls = 1; calls <= callsMax; calls += 1) {
      const account = costs.accountOf('a');
      const startMs = account.begin();
      nowMs += tookMs;
      cpuMs += tookCpuMs + othersCpuMs;
      waitedMs += tookMs - tookCpuMs;
      if (account.end(startMs, bytes)) return calls;
      nowMs += 1;
      // A datagram is followed by a check for something to send, which costs almost nothing.
      if (account.end(account.begin(), 0)) return calls;
    }
    return Number.POSITIVE_INFINITY;
  }

  it('disconnects a peer whose datagrams take 100 ms each, as with CVE-2024-1410, after a few of them', () => {
    expect(callsUntilRefusal(100, 100)).to.be.within(3, 10);
  });

  it('disconnects one whose datagrams take a millisecond each, in the long run', () => {
    expect(callsUntilRefusal(1, 1)).to.be.within(300, 1_000);
  });

  it('disconnects such a peer also when the process gets the CPU for a third of the time', () => {
    expect(callsUntilRefusal(100, 33)).to.be.within(8, 20);
  });

  it('disconnects a peer that takes all the CPU time of a node on an overloaded machine', () => {
    expect(callsUntilRefusal(100, 5)).to.be.within(50, 100);
  });

  it('disconnects no peer for ordinary calls, nor for those during which the process had no CPU', () => {
    expect(callsUntilRefusal(0.04, 0.04)).to.equal(Number.POSITIVE_INFINITY);
    expect(callsUntilRefusal(0.15, 0.15, { bytes: 65_000 })).to.equal(Number.POSITIVE_INFINITY);
    expect(callsUntilRefusal(20, 0.004)).to.equal(Number.POSITIVE_INFINITY);
    expect(callsUntilRefusal(2, 0.004)).to.equal(Number.POSITIVE_INFINITY);
  });

  it('disconnects no peer because other threads of the process work while this one waits', () => {
    expect(callsUntilRefusal(20, 0.004, { othersCpuMs: 20 })).to.equal(Number.POSITIVE_INFINITY);
  });

  it('disconnects no peer for garbage collection during its calls, 20 ms in every 250 ms', () => {
    for (let second = 0; second < 100; second += 0.25) {
      expect(callsUntilRefusal(20, 20, { callsMax: 1 })).to.equal(Number.POSITIVE_INFINITY);
      nowMs += 230;
    }
  });

  it('disconnects no peer because the process was paused', () => {
    const account = costs.accountOf('a');
    const startMs = account.begin();
    nowMs += 10_000;
    expect(account.end(startMs, 0)).to.equal(false);
  });

  it('does not charge a pause for what other threads did before it', () => {
    const account = costs.accountOf('a');
    for (let calls = 0; calls < 145; calls += 1) {
      account.end(account.begin(), 0);
      nowMs += 1;
      cpuMs += 16;
    }
    const startMs = account.begin();
    nowMs += 1_000;
    expect(account.end(startMs, 0)).to.equal(false);
  });

  it('disconnects a peer whose calls become slow gradually, each just before a new sample is due', () => {
    const isRefused = Array.from({ length: 200 }).some((_, call) => {
      const costMs = Math.min(18, call / 3);
      nowMs += 47;
      return callsUntilRefusal(costMs, costMs, { callsMax: 1 }) === 1;
    });
    expect(isRefused).to.equal(true);
  });

  it('measures the CPU time rarely while calls are fast', () => {
    let samples = 0;
    costs = new PeerCosts(clock, () => {
      samples += 1;
      return { cpuMs, waitedMs };
    });
    callsUntilRefusal(0.01, 0.01, { callsMax: 1_000 });
    expect(samples).to.be.within(10, 25);
  });

  it('allows a call the usual time for each of its datagrams', () => {
    const isRefused = (peer: string, segmentBytes: number): boolean =>
      Array.from({ length: 1_000 }).some(() => {
        const account = costs.accountOf(peer);
        const startMs = account.begin();
        nowMs += 0.9;
        return account.end(startMs, 13_500, segmentBytes);
      });
    expect([isRefused('a', 1_350), isRefused('b', 13_500)]).to.deep.equal([false, true]);
  });

  it('rejects a certificate for a minute', () => {
    costs.refuse('a');
    nowMs = 59_999;
    expect(costs.isRefused('a')).to.equal(true);
    expect(costs.isRefused('b')).to.equal(false);
    nowMs = 60_000;
    expect(costs.isRefused('a')).to.equal(false);
  });
});

import { expect } from 'chai';
import { suspicionMinMs } from '../../../src/gossip/core/detection/suspicions.js';
import { type IdleFindings, runIdle, SEED, sizes } from './scenarios.js';

const HOUR_MS = 3_600_000;

describe(`an idle cluster in virtual time, seed ${SEED}`, () => {
  for (const nodes of [3, 8]) {
    it(`of ${nodes} suspects no healthy node for long during an hour at 10% loss`, () => {
      const found = runIdle({ nodes, seed: SEED, lossRate: 0.1 }, HOUR_MS);
      expect(found.suspected, 'there is something to refute').to.be.above(0);
      expect(found.failed).to.equal(0);
      expect(found.longSuspicionShare, 'nearly all are refuted at once').to.be.below(0.01);
      const { options } = found.sim;
      const longestMs = suspicionMinMs(options, nodes) * options.suspicionMaxTimeoutMult;
      // The order of probes is shuffled, so those of one member can be almost two passes apart.
      const nextProbeMs = 2 * (nodes - 1) * options.probeIntervalMs;
      expect(found.longestSuspicionMs, 'the rest by the next probe').to.be.below(Math.max(longestMs / 2, nextProbeMs));
      expect(found.isAgreed).to.equal(true);
    });
  }

  it('suspects nobody at all without loss', () => {
    const found = runIdle({ nodes: 30, seed: SEED }, 300_000);
    expect(found.suspected).to.equal(0);
    expect(found.isAgreed).to.equal(true);
  });

  it('fails probes as rarely as direct and indirect paths are lost (SWIM, section 3.1)', () => {
    const loss = 0.1;
    const options = { fallbackProbes: false };
    const found = runIdle({ nodes: 30, seed: SEED, lossRate: loss, options }, 600_000);
    const direct = 1 - (1 - loss) ** 2;
    const indirect = (1 - (1 - loss) ** 4) ** found.sim.options.indirectChecks;
    expect(found.failedProbeShare).to.be.closeTo(direct * indirect, 0.25 * direct * indirect);
  });

  for (const nodes of sizes(100)) {
    it(`of ${nodes} loses nobody at 10% loss`, () => {
      const found = runIdle({ nodes, seed: SEED, lossRate: 0.1, encoded: false }, 60_000);
      expect(found.failed).to.equal(0);
    }).timeout(0);
  }

  // At this loss, one probe in seven fails without fallback probes. With 1,000 nodes, the suspicions and refutations
  // per second then exceed the capacity of the datagrams: 187 false deaths across all views in a minute, and none with
  // fallback probes (FLOTILLA_SIM_NODES=1000; takes minutes of CPU time).
  for (const nodes of sizes(30)) {
    it(`of ${nodes} loses nobody at 25% loss`, () => {
      const found = runIdle({ nodes, seed: SEED, lossRate: 0.25, encoded: false }, nodes < 1_000 ? 120_000 : 60_000);
      expect(found.failed).to.equal(0);
    }).timeout(0);
  }

  it('fails half as many probes at 25% loss with fallback probes', () => {
    const run = (fallbackProbes: boolean) =>
      runIdle({ nodes: 60, seed: SEED, lossRate: 0.25, encoded: false, options: { fallbackProbes } }, 120_000);
    const [without, found] = [run(false), run(true)];
    expect(found.failedProbeShare).to.be.below(without.failedProbeShare / 1.8);
    expect(found.failed).to.equal(0);
  });

  it('sends as many bytes per node with 100 nodes as with 1,000 (10,000: FLOTILLA_SIM_NODES)', () => {
    const bytesOf = (found: IdleFindings) => found.bytesPerNodeS + found.laneBytesPerNodeS;
    const small = bytesOf(runIdle({ nodes: 100, seed: SEED }, 60_000));
    for (const nodes of sizes(1_000)) {
      const large = bytesOf(runIdle({ nodes, seed: SEED, encoded: false }, nodes > 5_000 ? 20_000 : 40_000));
      expect(large, `${nodes} nodes: ${large.toFixed(0)} B/s per node`).to.be.within(small * 0.7, small * 1.3);
      expect(large).to.be.below(3_000);
    }
  }).timeout(0);
});

import { expect } from 'chai';
import { suspicionMinMs } from '../../../src/gossip/core/detection/suspicions.js';
import { testGossipOptions } from '../../support/options.js';
import { crash, SEED, sizes, spreadMs } from './scenarios.js';

describe(`a crashed node in virtual time, seed ${SEED}`, () => {
  for (const nodes of sizes(3, 10, 50, 200)) {
    for (const lossRate of [0, 0.1, 0.3]) {
      it(`is known dead by all ${nodes - 1} others within the bound of the parameters at ${lossRate * 100}% loss`, () => {
        const runs = nodes >= 200 ? 1 : 5;
        for (let run = 0; run < runs; run += 1) {
          const found = crash({ nodes, seed: `${SEED}/${run}`, lossRate, encoded: false }, 2_000 + 173 * run);
          expect(found.failedAllMs, `run ${run}`).to.be.at.most(found.boundMs);
        }
      }).timeout(0);
    }
  }

  for (const profile of ['local', 'wan'] as const) {
    it(`is known dead by all others with the profile ${profile}`, () => {
      const found = crash({ nodes: 20, seed: SEED, profile, lossRate: 0.05 });
      expect(found.failedAllMs).to.be.at.most(found.boundMs);
    });
  }

  it('is suspected within two probe intervals on average, and known dead soon after the shortest suspicion', () => {
    const nodes = 40;
    const runs = 40;
    const options = testGossipOptions();
    let suspectedMs = 0;
    let failedMs = 0;
    for (let run = 0; run < runs; run += 1) {
      const found = crash({ nodes, seed: `${SEED}/${run}`, encoded: false }, 1_000 + 97 * run);
      suspectedMs += found.suspectedFirstMs / runs;
      failedMs += found.failedAllMs / runs;
    }
    // The time until a node probes it is exponential with a mean of one interval. The probe takes 0.9 intervals until
    // the last nack arrives (probeTimeoutMs, then 80 % of it), so 1.9 in total. SWIM's e / (e - 1) = 1.58 counts only
    // the whole periods until the probe starts. The deviation over 40 runs is 0.16; 300 runs gave 1.86 to 1.90 for 10
    // to 100 nodes.
    expect(suspectedMs).to.be.below(2.3 * options.probeIntervalMs);
    const usual = 2.3 * options.probeIntervalMs + suspicionMinMs(options, nodes) + spreadMs(options, nodes, 0);
    expect(failedMs).to.be.below(usual + options.probeIntervalMs);
  });
});

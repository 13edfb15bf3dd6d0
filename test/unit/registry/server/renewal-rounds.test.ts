import { expect } from 'chai';
import { nodeId } from '../../../../src/base/index.js';
import { untilRoundMs } from '../../../../src/registry/server/renewal-rounds.js';

const WALL_MS = Date.UTC(2026, 0, 1);

describe('rounds of renewals', () => {
  for (const [workerCount, rounds] of [
    [16, 1],
    [25, 2],
    [50, 4],
    [200, 4],
    [5_000, 128],
  ] as const) {
    it(`divide ${workerCount} workers evenly into ${rounds}, whenever each of them asks`, () => {
      const sizes = new Map<number, number>();
      for (let at = 0; at < workerCount; at += 1) {
        const wallMs = WALL_MS + 37 * at;
        const waitMs = untilRoundMs(nodeId(`w${at}`), workerCount, 1_000, wallMs);
        expect(waitMs).to.be.above(0).and.at.most(1_000);
        const phaseMs = (wallMs + waitMs) % 1_000;
        sizes.set(phaseMs, (sizes.get(phaseMs) ?? 0) + 1);
      }
      expect(sizes.size).to.equal(rounds);
      expect(Math.max(...sizes.values())).to.be.at.most(64);
    });
  }
});

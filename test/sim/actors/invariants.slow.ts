import { expect } from 'chai';
import { MUTANTS } from './mutants.js';
import { simulateActors } from './simulate.js';

describe('the simulation detects actors that', () => {
  for (const { name, seeds, install } of MUTANTS) {
    it(name, async () => {
      const restore = install();
      let failed: { seed: number; error: unknown } | undefined;
      for (const seed of seeds) {
        failed = await simulateActors(seed).then(
          () => undefined,
          (error: unknown) => ({ seed, error }),
        );
        if (failed !== undefined) break;
      }
      restore();
      expect(String(failed?.error)).to.match(/is not linearizable|a stream of/);
      await simulateActors(failed!.seed); // Without the mutation, the same seed has to pass.
    }).timeout(0);
  }
});

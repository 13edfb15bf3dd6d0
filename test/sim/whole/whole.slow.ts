import { expect } from 'chai';
import { measureOutage } from './outages.js';
import { replayCommand } from './replay.js';
import { simulateWhole } from './simulate.js';

/** For more or different seeds: `SEEDS=1000 FIRST=5000`. */
const FIRST = Number(process.env.FIRST ?? 1);
const SEEDS = Number(process.env.SEEDS ?? 3);
/** Draws links of 4 Mbit/s with loss. */
const LINK_SEED = 47;

describe('a simulated cluster of directors, workers and clients', () => {
  it('behaves identically when it runs again', async function () {
    this.timeout(0);
    expect(await simulateWhole({ seed: FIRST })).to.deep.equal(await simulateWhole({ seed: FIRST }));
  });

  it('writes again within two election timeouts after its leader was killed, and fails no idempotent call', async () => {
    const { name, gapsMs, calls } = await measureOutage(1, 1);
    expect(name).to.equal('the leading director is killed');
    expect(gapsMs[0]).to.be.within(500, 2_000);
    expect(calls.idempotent.total).to.be.above(100);
    expect(calls.idempotent.failed).to.equal(0);
  });

  it('writes large values once on slow links, during faults and after them', async function () {
    this.timeout(0);
    expect((await simulateWhole({ seed: LINK_SEED })).largeWrites).to.be.above(0);
  });

  it(`keeps its guarantees in ${SEEDS} runs from seed ${FIRST} on, and recovers when the faults end`, async function () {
    this.timeout(0);
    for (let seed = FIRST; seed < FIRST + SEEDS; seed += 1) {
      await simulateWhole({ seed }).catch((error: Error) => {
        throw new Error(`seed ${seed}: ${error.message}\nreplay: ${replayCommand(seed)}`, { cause: error });
      });
    }
  });
});

import { expect } from 'chai';
import { ids, SimulatedCluster } from './simulated-cluster.js';

describe('a worker that is closed', () => {
  /** Closes one worker after each delay, and returns those that stay registered. */
  async function leftBehind(delaysMs: readonly number[]): Promise<string[]> {
    const cluster = new SimulatedCluster('closing', { lease: { ttlMs: 120_000 } }, 1 << 20);
    const director = await cluster.director();
    for (const [at, delayMs] of delaysMs.entries()) {
      const worker = cluster.worker(`w${at}`);
      await cluster.clock.advance(delayMs);
      if (at === delaysMs.length - 1) expect(worker.registered, 'the delays cover the registration').to.equal(true);
      await cluster.run(worker.close());
    }
    await cluster.clock.advance(1_000);
    return ids(director.workers());
  }

  it('leaves no record, at whichever step of its registration it was', async () => {
    expect(await leftBehind(Array.from({ length: 20 }, (_, at) => at / 10))).to.deep.equal([]);
  });

  it('does not wait for a director that it has never reached', async () => {
    const cluster = new SimulatedCluster('no director');
    const worker = cluster.worker('w1');
    await cluster.clock.advance(100);
    await cluster.run(worker.close(), 100);
  });
});

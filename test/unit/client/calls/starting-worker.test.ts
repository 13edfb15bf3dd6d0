import { expect } from 'chai';
import { errorOf, FakeCluster, GET, PUT } from '../fake-cluster.js';

/** Rejects every attempt for this long, and returns their number. */
async function rejectFor(cluster: FakeCluster, durationMs: number): Promise<number> {
  const endMs = cluster.clock.nowMs() + durationMs;
  let count = 0;
  while (cluster.clock.nowMs() < endMs) {
    for (const channel of cluster.channels.values()) {
      if (channel.calls.length === 0) continue;
      channel.fail('STARTING');
      count += 1;
    }
    await cluster.clock.advance(5);
  }
  return count;
}

describe('a call to workers that have restarted and wait for their access rules', () => {
  for (const workers of [1, 2]) {
    for (const [kind, method, waitForReady, isLostFirst] of [
      ['is idempotent', GET, false, false],
      ['is idempotent and has lost its connection', GET, false, true],
      ['is idempotent and has waitForReady', GET, true, false],
      ['has waitForReady', PUT, true, false],
    ] as const) {
      it(`backs off until one of ${workers} is ready if it ${kind}`, async () => {
        const cluster = new FakeCluster({ workers });
        const result = cluster.client.unary(method, {}, { timeoutMs: 60_000, waitForReady }).catch((error) => error);
        await cluster.clock.advance(0);
        if (isLostFirst) cluster.holder().fail('CONNECTION_LOST');
        expect(await rejectFor(cluster, 10_000)).to.be.within(4, 100);
        await cluster.clock.advance(5_000);
        cluster.holder().answer('ready');
        expect(await result).to.equal('ready');
      });
    }
  }

  it('fails with STARTING at its deadline if it is idempotent', async () => {
    const cluster = new FakeCluster({ workers: 1 });
    const result = errorOf(cluster.client.unary(GET, {}, { timeoutMs: 5_000 }));
    const endedMs = result.then(() => cluster.clock.nowMs());
    await rejectFor(cluster, 6_000);
    expect(await result).to.include({ reason: 'STARTING', maybeExecuted: false });
    expect(await endedMs).to.equal(5_000);
  });

  it('otherwise fails after its attempts, which spend no retry budget', async () => {
    const cluster = new FakeCluster({ workers: 2 });
    const { tokens } = cluster.env.budget;
    const result = errorOf(cluster.client.unary(PUT, {}));
    expect(await rejectFor(cluster, 5_000)).to.equal(3);
    expect(await result).to.include({ reason: 'STARTING', maybeExecuted: false });
    expect(cluster.env.budget.tokens).to.equal(tokens);
  });
});

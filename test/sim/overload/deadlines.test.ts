import { expect } from 'chai';
import { failures, LoadedCluster } from './loaded-cluster.js';

describe('a request that waits in a buffer', () => {
  /** Returns a cluster whose only worker is blocked for the next 400 ms. */
  async function blocked() {
    const loaded = await LoadedCluster.start('blocked');
    const client = await loaded.client();
    loaded.call(client, 'computing').size = 20;
    await loaded.cluster.clock.advance(10);
    return { loaded, client };
  }

  for (const kind of ['cheap', 'computingStream'] as const) {
    it(`keeps the deadline of its caller, and does not start after it (${kind})`, async () => {
      const { loaded, client } = await blocked();
      const [expired, served] = [100, 1_000].map((timeoutMs) => loaded.call(client, kind, { timeoutMs }));
      await loaded.finish(1_000);
      expect(expired!.error?.reason).to.equal('DEADLINE');
      expect(expired!.runs).to.deep.equal([]);
      expect(served!.runs[0]!.deadlineMs).to.be.closeTo(served!.deadlineMs, 2);
    });

    it(`does not start after its cancellation (${kind})`, async () => {
      const { loaded, client } = await blocked();
      const caller = new AbortController();
      const call = loaded.call(client, kind, { signal: caller.signal });
      await loaded.cluster.clock.advance(100);
      caller.abort();
      await loaded.finish(1_000);
      expect(call.error?.reason).to.equal('CANCELLED_BY_CALLER');
      expect(call.runs).to.deep.equal([]);
    });
  }

  for (const jumpMs of [-60_000, 60_000]) {
    it(`is told from a client whose clock has jumped by ${jumpMs} ms`, async () => {
      const loaded = await LoadedCluster.start('jump');
      const client = await loaded.client();
      loaded.cluster.process(client).nowMs = () => loaded.nowMs + jumpMs;
      const calls = loaded.burst(3, client, 'cheap');
      await loaded.finish();
      expect(failures(calls)).to.deep.equal([]);
      for (const { runs, deadlineMs } of calls) expect(runs[0]!.deadlineMs).to.be.closeTo(deadlineMs, 3);
    });
  }

  it('is still recognised after its client was suspended', async () => {
    const loaded = await LoadedCluster.start('suspended');
    const client = await loaded.client();
    loaded.cluster.process(client).nowMs = () => loaded.nowMs - 4_000;
    loaded.call(client, 'cheap');
    await loaded.finish(6_000);
    loaded.call(client, 'computing').size = 20;
    await loaded.cluster.clock.advance(10);
    const { runs, deadlineMs } = loaded.call(client, 'cheap');
    await loaded.finish();
    expect(runs[0]!.deadlineMs).to.be.closeTo(deadlineMs, 3);
  });

  it('is served by a worker that drains after reading it', async () => {
    const loaded = await LoadedCluster.start('drain');
    const calls = loaded.burst(100, await loaded.client(), 'computing', { timeoutMs: 5_000 });
    await loaded.cluster.clock.advance(100);
    await loaded.cluster.run(loaded.workers[0]!.drain());
    await loaded.finish();
    expect(failures(calls)).to.deep.equal([]);
  });
});

describe('a timeout', () => {
  for (const isTimeoutUntrusted of [false, true]) {
    it(`${isTimeoutUntrusted ? 'of an HTTP client does not count' : 'counts'} against the worker`, async () => {
      const loaded = await LoadedCluster.start('ejection', 2);
      const client = await loaded.client();
      loaded.burst(20, client, 'computingAfterQuery', { timeoutMs: 3, isTimeoutUntrusted });
      await loaded.finish();
      expect(client.stats().workers.some(({ ejected }) => ejected)).to.equal(!isTimeoutUntrusted);
    });
  }
});

import { expect } from 'chai';
import { CAPACITY, failures, goodput, type LoadedCall, LoadedCluster, latencyOf } from './loaded-cluster.js';

for (const kind of ['computing', 'limited'] as const) {
  describe(`an overloaded ${kind} method`, () => {
    it('rejects calls early as not executed, counts them, and serves those with a longer timeout', async () => {
      const loaded = await LoadedCluster.start('early');
      const client = await loaded.client();
      const flood = loaded.offer(4 * CAPACITY, 5_000, () => loaded.call(client, kind));
      const patient = [0, 3_000].map((timeoutMs) =>
        loaded.offer(2, 5_000, () => loaded.call(client, kind, { timeoutMs })),
      );
      await loaded.finish(5_000);
      const failed = flood.slice(700, 850).filter(({ error }) => error !== undefined);
      expect(failed).to.have.length.above(90);
      for (const call of failed) {
        expect(call.error).to.deep.include({
          reason: 'OVERLOADED',
          maybeExecuted: false,
          details: { limit: 'deadline' },
        });
        expect(call.error!.message).to.contain('overloaded');
        expect(latencyOf(call)).to.be.below(500);
      }
      expect(failures(patient.flat())).to.deep.equal([]);
      expect(client.stats().callsShed).to.equal(flood.filter(({ error }) => error?.reason === 'OVERLOADED').length);
    });

    it('leaves other tenants and certificates their share', async () => {
      const loaded = await LoadedCluster.start('shares');
      const [client, other] = [await loaded.client('c1'), await loaded.client('c2')];
      loaded.offer(4 * CAPACITY, 4_000, () => loaded.call(client, kind, { fairnessKey: 'flood' }));
      const tenant = loaded.offer(10, 4_000, () => loaded.call(client, kind, { fairnessKey: 'modest' }));
      const certificate = loaded.offer(10, 4_000, () => loaded.call(other, kind));
      await loaded.finish(4_000);
      expect(failures([...tenant, ...certificate])).to.deep.equal([]);
    });

    it('serves a burst in order, although a call with a short timeout misses it', async () => {
      const loaded = await LoadedCluster.start('burst', 1, { rpc: { lanes: 1 } });
      const client = await loaded.client();
      const first = loaded.burst(20, client, kind, { timeoutMs: 4_200 });
      const hasty = loaded.call(client, kind, { timeoutMs: 450 });
      hasty.size = 4;
      const rest = loaded.burst(175, client, kind, { timeoutMs: 4_200 });
      await loaded.finish();
      expect(hasty.error?.reason).to.equal('DEADLINE');
      expect(failures([...first, ...rest])).to.deep.equal([]);
      expect(loaded.started).to.deep.equal(loaded.calls.map(({ id }) => id));
    });

    it('forgets how slow its handlers were', async () => {
      const loaded = await LoadedCluster.start('slow period');
      const client = await loaded.client();
      loaded.slowdowns.set('w1', 6);
      loaded.offer(0.5 * CAPACITY, 4_000, () => loaded.call(client, kind));
      await loaded.finish(5_200);
      loaded.slowdowns.clear();
      const burst = loaded.burst(35, client, kind);
      await loaded.finish();
      expect(failures(burst)).to.deep.equal([]);
    });

    it('stops shedding for callers that replace each failed call, when it is fast enough again', async () => {
      const loaded = await LoadedCluster.start('closed loop');
      const client = await loaded.client();
      let running: LoadedCall[] = loaded.burst(35, client, kind);
      const run = async (ms: number): Promise<LoadedCall[]> => {
        const from = loaded.calls.length;
        for (let leftMs = ms; leftMs > 0; leftMs -= 10) {
          await loaded.cluster.clock.advance(10);
          running = running.map((call) => (call.endedMs === undefined ? call : loaded.call(client, kind)));
        }
        return loaded.calls.slice(from);
      };
      loaded.slowdowns.set('w1', 2);
      expect(failures(await run(4_000)).join()).to.contain('OVERLOADED');
      loaded.slowdowns.clear();
      await run(4_000);
      expect(failures(await run(2_000))).to.deep.equal([]);
    });
  });
}

describe('overloaded workers', () => {
  it('pass their calls to a worker that has capacity', async () => {
    const loaded = await LoadedCluster.start('move', 2, { balancing: { strategy: 'roundRobin' } });
    const client = await loaded.client();
    loaded.slowdowns.set('w1', 2).set('w2', 0.1);
    const calls = loaded.offer(2 * CAPACITY, 6_000, () => loaded.call(client, 'computing'));
    await loaded.finish(6_000);
    expect(client.stats().retries).to.be.above(50);
    expect(failures(calls.slice(400, 500))).to.deep.equal([]);
  });

  it('get no retries or hedges, and are neither ejected nor suspected', async () => {
    const loaded = await LoadedCluster.start('no more load', 2);
    const client = await loaded.client();
    const calls = loaded.offer(6 * CAPACITY, 6_000, () => loaded.call(client, 'computing', { hedgeAfterMs: 50 }));
    await loaded.cluster.clock.advance(3_000);
    const { retries, hedges } = client.stats();
    await loaded.cluster.clock.advance(3_000);
    expect(client.stats()).to.include({ retries, hedges, rescues: 0 });
    for (const worker of client.stats().workers) expect(worker).to.include({ ejected: false, suspected: false });
    expect(goodput(calls, loaded.nowMs - 3_000, loaded.nowMs)).to.be.above(0.85 * 2 * CAPACITY);
  });

  it('are not ejected for the timeouts at the start of an overload', async () => {
    const loaded = await LoadedCluster.start('onset', 2);
    const client = await loaded.client();
    const calls = loaded.burst(4 * CAPACITY, client, 'computing');
    await loaded.finish();
    expect(failures(calls)).to.have.length.above(50);
    for (const worker of client.stats().workers) expect(worker.ejected).to.equal(false);
  });

  it('leave time for the reply to a distant client', async () => {
    const loaded = await LoadedCluster.start('distant', 1, {}, { latencyMs: 80 });
    const client = await loaded.client();
    const call = () => loaded.call(client, 'computing', { fairnessKey: `user ${loaded.calls.length}` });
    const calls = loaded.offer(3 * CAPACITY, 5_000, call);
    await loaded.cluster.clock.advance(5_000);
    expect(goodput(calls, loaded.nowMs - 2_000, loaded.nowMs)).to.be.above(0.85 * CAPACITY);
  });

  it('start no more calls for a client that does not read its replies', async () => {
    const loaded = await LoadedCluster.start('congested', 1, { rpc: { lanes: 1 } });
    const client = await loaded.client();
    const calls = loaded.burst(600, client, 'largeReply', { timeoutMs: 30_000 });
    for (const call of calls) call.size = 0.15;
    await loaded.cluster.clock.advance(10);
    loaded.cluster.pause(client);
    await loaded.cluster.clock.advance(2_500);
    expect(loaded.started).to.have.length.below(400);
    loaded.cluster.resume(client);
    await loaded.finish();
    expect(failures(calls)).to.deep.equal([]);
  });

  it('serve a burst that is larger than their backlog, in order', async () => {
    const loaded = await LoadedCluster.start('large burst', 1, { rpc: { lanes: 1 } });
    const calls = loaded.burst(10_000, await loaded.client(), 'computing', { timeoutMs: 30_000 });
    for (const call of calls.slice(1)) call.size = 0.01;
    await loaded.finish();
    expect(failures(calls)).to.deep.equal([]);
    expect(loaded.started).to.deep.equal(calls.map(({ id }) => id));
  });
});

describe('a busy actor', () => {
  it('serves a modest client during the flood of another', async () => {
    const loaded = await LoadedCluster.start('mailbox');
    const [client, other] = [await loaded.client('c1'), await loaded.client('c2')];
    loaded.offer(4 * CAPACITY, 6_000, () => loaded.call(client, 'actor'));
    await loaded.cluster.clock.advance(3_500);
    const modest = loaded.offer(5, 2_000, () => loaded.call(other, 'actor'));
    await loaded.finish(2_500);
    expect(failures(modest)).to.deep.equal([]);
  });

  it('runs a burst of different methods in order', async () => {
    const loaded = await LoadedCluster.start('actor order', 1, { rpc: { lanes: 1 } });
    const client = await loaded.client();
    loaded.call(client, 'actorCheap', { timeoutMs: 30_000 });
    await loaded.finish();
    loaded.burst(30, client, 'actorComputing');
    loaded.call(client, 'actorCheap');
    await loaded.finish();
    expect(loaded.started).to.deep.equal(loaded.calls.map(({ id }) => id));
  });
});

describe('a connection that is too slow for its large requests', () => {
  it('completes as many as it can carry, also those of another tenant, and recovers', async () => {
    // 100 kB per round trip of 50 ms.
    const loaded = await LoadedCluster.start('uploads', 1, {}, { latencyMs: 25, windowBytes: 100_000 });
    const client = await loaded.client();
    const calls = loaded.offer(60, 7_000, () => loaded.call(client, 'largeRequest'));
    await loaded.cluster.clock.advance(5_000);
    const modest = loaded.offer(2, 2_000, () => loaded.call(client, 'largeRequest', { fairnessKey: 'modest' }));
    await loaded.cluster.clock.advance(2_000);
    expect(goodput(loaded.calls, loaded.nowMs - 3_000, loaded.nowMs)).to.be.above(0.85 * 20);
    expect(failures(calls).at(-1)).to.contain('OVERLOADED');
    await loaded.finish(2_000);
    const burst = loaded.burst(15, client, 'largeRequest');
    await loaded.finish();
    expect(failures([...modest, ...burst])).to.deep.equal([]);
  });
});

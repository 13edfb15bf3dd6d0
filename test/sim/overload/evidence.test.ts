import { expect } from 'chai';
import { CAPACITY, failures, goodput, type LoadedCall, LoadedCluster } from './loaded-cluster.js';

describe('the evidence for shedding a call', () => {
  const folders = {
    'one expensive call': [700, 700, 7, 7, 7, 7, 7, 700],
    'many expensive calls': [700, 700, 7, 700, 700, 700, 700, 700],
  };
  for (const kind of ['serial', 'actor'] as const) {
    for (const [name, folder] of Object.entries(folders)) {
      it(`does not include ${name} that ended the previous burst of ${kind} calls`, async () => {
        const loaded = await LoadedCluster.start('folders', 1, { rpc: { lanes: 1 } });
        const client = await loaded.client();
        for (let round = 0; round < 4; round += 1) {
          for (const costMs of folder) loaded.call(client, kind, { timeoutMs: 2_000 }).size = costMs / 20;
          // The actor's last handler outlasts its call.
          await loaded.finish(kind === 'actor' ? 2_200 : 0);
        }
        expect(failures(loaded.calls)).to.have.length.of.at.least(4);
        expect(failures(loaded.calls.filter(({ size }) => size < 1))).to.deep.equal([]);
      });
    }
  }

  for (const sender of ['another certificate', 'another key', 'the same sender']) {
    it(`does not include the hanging calls of ${sender}`, async () => {
      const loaded = await LoadedCluster.start('hanging');
      const client = await loaded.client();
      const other = sender === 'another certificate' ? await loaded.client('c2') : client;
      const fairnessKey = sender === 'another key' ? 'other' : 'own';
      const hanging = loaded.burst(40, other, 'computing', { timeoutMs: 5_000, fairnessKey });
      for (const call of hanging) call.hangs = true;
      await loaded.cluster.clock.advance(4_000);
      const burst = loaded.burst(100, client, 'computing', { timeoutMs: 5_000, fairnessKey: 'own' });
      await loaded.finish();
      expect(failures(hanging)).to.have.length(40);
      expect(failures(burst)).to.deep.equal([]);
    });
  }

  for (const kind of ['limited', 'batched'] as const) {
    it(`does not include the ${kind} calls of a starved worker, once that runs again`, async () => {
      const loaded = await LoadedCluster.start('stall', 1, { lease: { ttlMs: 60_000 }, gossip: { suspicionMult: 60 } });
      const client = await loaded.client();
      const { clock } = loaded.cluster;
      const worker = loaded.cluster.process(loaded.workers[0]!);
      loaded.offer(0.5 * CAPACITY, 8_000, () =>
        loaded.call(client, kind, { timeoutMs: loaded.calls.length % 4 === 0 ? 5_000 : 3_000 }),
      );
      await clock.advance(2_000);
      for (let second = 0; second < 4; second += 1) {
        worker.pause();
        await clock.advance(950);
        worker.resume();
        await clock.advance(50);
      }
      const recoveredMs = loaded.nowMs;
      await loaded.finish(2_000);
      const shed = loaded.calls.filter(
        ({ error, endedMs }) => error?.reason === 'OVERLOADED' && endedMs! >= recoveredMs,
      );
      expect(failures(loaded.calls)).to.have.length.above(10);
      expect(failures(shed.filter(({ deadlineMs, endedMs }) => deadlineMs - endedMs! > 1_000))).to.deep.equal([]);
    });
  }

  it('does not include the calls of another method of an actor', async () => {
    const loaded = await LoadedCluster.start('methods');
    const client = await loaded.client();
    const slow = loaded.offer(10, 5_000, () => Object.assign(loaded.call(client, 'actor'), { size: 15 }));
    await loaded.cluster.clock.advance(2_500);
    const cheap = loaded.offer(10, 2_500, () => loaded.call(client, 'actorCheap'));
    await loaded.finish(2_500);
    expect(failures(slow).join()).to.contain('OVERLOADED');
    expect(failures(cheap)).to.deep.equal([]);
  });

  it('does not include the calls of keys that wait for their own limits', async () => {
    const loaded = await LoadedCluster.start('own limits');
    const client = await loaded.client();
    const send = (fairnessKey: string, size: number) =>
      Object.assign(loaded.call(client, 'serialPerKey', { fairnessKey }), { size });
    loaded.offer(16, 2_500, () => send(`key ${loaded.calls.length % 4}`, 35));
    await loaded.cluster.clock.advance(1_600);
    const others = [15, 15, 15].map((size) => send('other', size));
    await loaded.finish(900);
    expect(failures(others)).to.deep.equal([]);
  });

  it('does not let a flood take the slot of a light key that is about to reach its queueTimeoutMs', async () => {
    const loaded = await LoadedCluster.start('nearly spent');
    const client = await loaded.client();
    const send = (fairnessKey: string) => loaded.call(client, 'serial', { fairnessKey, queueTimeoutMs: 800 });
    send('heavy').size = 38;
    await loaded.cluster.clock.advance(20);
    const light = send('light');
    loaded.offer(100, 1_000, () => send('heavy'));
    await loaded.finish(1_000);
    expect(failures([light])).to.deep.equal([]);
    expect(light.runs[0]!.atMs - light.sentMs).to.be.above(0.9 * 800);
  });

  it('includes the calls of many filters that match the same workers', async () => {
    const loaded = await LoadedCluster.start('filters');
    const client = await loaded.client();
    loaded.offer(2 * CAPACITY, 4_000, () => loaded.call(client, 'limited', { filter: `!tag${loaded.calls.length}` }));
    await loaded.cluster.clock.advance(4_000);
    expect(goodput(loaded.calls, loaded.nowMs - 1_500, loaded.nowMs)).to.be.above(0.85 * CAPACITY);
  });

  it('does not include the calls of a lower priority', async () => {
    const loaded = await LoadedCluster.start('priorities');
    const client = await loaded.client();
    const sendBulk = (): LoadedCall => Object.assign(loaded.call(client, 'serial', { priority: 'bulk' }), { size: 30 });
    const bulk = loaded.offer(10, 6_000, sendBulk);
    const urgent = loaded.offer(5, 6_000, () => loaded.call(client, 'serial'));
    await loaded.finish(6_000);
    expect(failures(bulk).join()).to.contain('OVERLOADED');
    expect(failures(urgent)).to.deep.equal([]);
  });

  it('outlasts the moments in which shedding has emptied the queue', async () => {
    const loaded = await LoadedCluster.start('emptied');
    const client = await loaded.client();
    const calls = loaded.offer(20, 8_000, () =>
      Object.assign(loaded.call(client, 'cancellable'), { size: loaded.random.int(4) === 0 ? 0.1 : 8 }),
    );
    await loaded.finish(8_000);
    const started = calls.slice(60).filter(({ runs }) => runs.length > 0);
    expect(started.length).to.be.above(25);
    expect(failures(started).length / started.length).to.be.below(0.15);
  });

  it('does not slow down the starts of another certificate', async () => {
    const loaded = await LoadedCluster.start('pacing');
    const [hasty, other] = [await loaded.client(), await loaded.client('c2')];
    for (let round = 0; round < 10; round += 1) {
      for (const call of loaded.burst(4, hasty, 'computing', { timeoutMs: 300 })) call.size = 5;
      await loaded.cluster.clock.advance(500);
    }
    const waiting = loaded.burst(100, other, 'computing');
    for (const call of waiting) Object.assign(call, { size: 0, hangs: true });
    await loaded.finish();
    expect(waiting.filter(({ runs }) => runs.length > 0).length).to.equal(100);
  });

  it('does not include a mailbox that another key has filled', async () => {
    const loaded = await LoadedCluster.start('mailbox');
    const client = await loaded.client();
    loaded.call(client, 'actor', { timeoutMs: 30_000 }).size = 200;
    await loaded.cluster.until(() => loaded.started.length === 1);
    const heavy = loaded.burst(1_000, client, 'actorCheap', { fairnessKey: 'heavy', timeoutMs: 30_000 });
    await loaded.cluster.clock.advance(1_000);
    const light = loaded.burst(5, client, 'actorCheap', { fairnessKey: 'light', timeoutMs: 30_000 });
    await loaded.finish();
    expect(failures(light)).to.deep.equal([]);
    expect(failures(heavy)).to.have.length(5);
  });
});

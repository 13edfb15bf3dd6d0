import { expect } from 'chai';
import { defineActor, type StreamingActor } from '../../../src/actors/index.js';
import { RpcError } from '../../../src/base/index.js';
import { mergeOptions } from '../../../src/config/index.js';
import { unary } from '../../../src/rpc/index.js';
import { Scripted, ScriptedCluster } from './scripted.js';

const OLD = { state: () => 0 };
const NEW = { ...OLD, version: 2, migrate: (stored: unknown) => stored as number };
const KEYS = Array.from({ length: 24 }, (_, index) => `user-${index}`);
const Next = defineActor('scripted', { get: unary(), total: unary(), sum: unary() });

describe('actors in a rolling deploy', () => {
  let cluster: ScriptedCluster<number>;
  const start = async (workers: number) => {
    cluster = await new ScriptedCluster<number>('deploys').start(workers, OLD);
  };
  const all = <T>(call: (key: string) => Promise<T>) => cluster.run(Promise.all(KEYS.map(call)));
  const next = (key: string) => Next.at(cluster.operator, key);
  const sharesOf = async (worker: string) =>
    [...(await cluster.owners('scripted')).values()].filter((id) => id === worker).length;
  /** Sends a message per second, and then saves their number. */
  const answer = (seconds: number) =>
    async function* (actor: StreamingActor<number>) {
      for (let second = 0; second < seconds; second += 1) yield await cluster.sleep(1_000);
      await actor.update((state) => state + seconds);
    };

  it('serve a new method while old workers remain, and are balanced afterwards', async () => {
    await start(2);
    cluster.worker('n1', [cluster.actors(OLD, 'total')]);
    await cluster.pass(500);
    await all((key) => next(key).get(undefined));
    await all((key) => next(key).total(undefined, { timeoutMs: 1_000 }));
    await all((key) => cluster.operator.callWorker('scripted.total', { key: `${key}!` }));
    expect(await sharesOf('w1')).to.be.above(64);
    cluster.worker('n2', [cluster.actors(OLD, 'total')]);
    for (const worker of cluster.workers) await cluster.run(worker.drain());
    expect([await sharesOf('n1'), await sharesOf('n2')]).to.deep.equal([128, 128]);
  });

  it('serve both names of a renamed method', async () => {
    await start(0);
    cluster.worker('old', [cluster.actors(OLD, 'sum')]);
    cluster.worker('new', [cluster.actors(OLD, 'total')]);
    await cluster.pass(500);
    const options = { timeoutMs: 3_000 };
    for (let round = 0; round < 3; round += 1) {
      const both = Promise.all([next('a').sum(undefined, options), next('a').total(undefined, options)]);
      expect(await cluster.run(both)).to.deep.equal([0, 0]);
    }
  });

  it('move to a worker that can read their state', async () => {
    await start(0);
    cluster.worker('new', [cluster.actors(NEW)]);
    await cluster.pass(500);
    await all((key) => cluster.call(key, (actor) => actor.save(7)));
    cluster.worker('old', [cluster.actors(OLD)]);
    await cluster.pass(500);
    expect(await all((key) => next(key).get(undefined, { timeoutMs: 1_000 }))).to.deep.equal(KEYS.map(() => 7));
  });

  for (const others of [0, 1]) {
    it(`finish a stream in a drain with ${others} other workers, and answer calls meanwhile`, async () => {
      await start(1);
      const stream = cluster.read('a', answer(29));
      await cluster.pass(100);
      if (others > 0) cluster.worker('w2', [cluster.actors(NEW)]);
      const drained = cluster.workers[0]!.drain({ timeoutMs: 30_000 });
      await cluster.pass(1_000);
      expect(cluster.workers[0]!.notReady()).to.equal('draining');
      await cluster.pass(20_000);
      await cluster.run(cluster.call('a', (actor) => actor.save(100), 500));
      const newcomer = cluster.client();
      await cluster.pass(100);
      expect(await cluster.run(Scripted.at(newcomer, 'a').get(undefined, { timeoutMs: 500 }))).to.equal(100);
      const later = cluster.read('a', answer(15));
      expect(await cluster.run(stream)).to.have.length(29);
      expect(await cluster.run(drained)).to.equal(true);
      cluster.worker('w3', [cluster.actors(NEW)]);
      expect(await cluster.run(later)).to.have.length(15);
      expect(await cluster.stateOf('a')).to.equal(144);
    });
  }

  it('let a new stream wait for its shard through a long drain', async () => {
    await start(1);
    const first = cluster.read('a', answer(45));
    await cluster.pass(100);
    cluster.worker('w2', [cluster.actors(OLD)]);
    const drained = cluster.workers[0]!.drain({ timeoutMs: 60_000 });
    await cluster.pass(1_000);
    await cluster.run(Promise.all([first, cluster.read('a', answer(1)), drained]), 60_000);
    expect(await cluster.stateOf('a')).to.equal(46);
  });

  it('cut an endless stream at the end of the drain timeout, and fail no call', async () => {
    await start(1);
    let cut: unknown;
    cluster
      .read('a', (actor) => actor.changes())
      .catch((error) => {
        cut = error;
      });
    await cluster.pass(100);
    cluster.worker('w2', [cluster.actors(OLD)]);
    const startMs = cluster.clock.nowMs();
    void cluster.workers[0]!.drain({ timeoutMs: 5_000 });
    while (cut === undefined) await cluster.run(cluster.call('a', () => cluster.sleep(200)));
    expect(cut).to.include({ reason: 'ACTOR_LOST' });
    expect(cluster.clock.nowMs() - startMs).to.be.within(4_700, 5_500);
  });

  it('cut no new stream in a drain that waits for one older than its timeout', async () => {
    await start(1);
    const old = cluster.read('a', answer(7));
    await cluster.pass(6_000);
    cluster.worker('w2', [cluster.actors(OLD)]);
    void cluster.workers[0]!.drain({ timeoutMs: 5_000 });
    await cluster.pass(500);
    const [first, second] = await cluster.run(Promise.all([old, cluster.read('a', answer(7))]));
    expect(second).to.deep.equal(first);
  });

  for (const [holder, timeoutMs] of [
    ['a subscription', undefined],
    ['any stream, if the new one cannot wait', 2_000],
  ] as const) {
    it(`serve a new stream in a drain that waits for ${holder}`, async () => {
      await start(1);
      cluster
        .read('a', holder === 'a subscription' ? (actor) => actor.changes() : answer(1_000))
        .catch(() => undefined);
      await cluster.pass(100);
      cluster.worker('w2', [cluster.actors(OLD)]);
      void cluster.workers[0]!.drain({ timeoutMs: 5_000 });
      await cluster.pass(500);
      const stream = cluster.open('a', (actor) => actor.changes(), timeoutMs)[Symbol.asyncIterator]();
      expect(await cluster.run(stream.next(), 500)).to.include({ value: 0 });
    });
  }

  it('do not let overlapping short streams prolong a drain', async () => {
    await start(1);
    const streams: Promise<unknown>[] = [];
    let isDrained = false;
    for (let step = 0; step < 10; step += 1) {
      if (step === 4) {
        cluster.worker('w2', [cluster.actors(OLD)]);
        void cluster.workers[0]!.drain().then(() => {
          isDrained = true;
        });
      }
      streams.push(cluster.open('a', answer(1), 5_000)[Symbol.asyncIterator]().next());
      await cluster.pass(500);
    }
    expect(isDrained).to.equal(true);
    await cluster.run(Promise.all(streams));
  });

  it('answer calls with a short deadline until the end of a drain', async () => {
    await start(1);
    cluster.read('a', (actor) => actor.changes()).catch(() => undefined);
    await cluster.pass(100);
    cluster.worker('w2', [cluster.actors(OLD)]);
    void cluster.workers[0]!.drain({ timeoutMs: 30_000 });
    await cluster.pass(26_000);
    const calls: Promise<unknown>[] = [];
    for (let index = 0; index < 100; index += 1) {
      calls.push(cluster.call('a', () => 'answered', 1_000).catch(String));
      await cluster.pass(50);
    }
    expect(new Set(await cluster.run(Promise.all(calls)))).to.deep.equal(new Set(['answered']));
  });

  it('wait for streams only for streamGraceMs, when a worker joins and when one drains', async () => {
    const options = { ...OLD, streamGraceMs: '2s' } as const;
    cluster = await new ScriptedCluster<number>('grace').start(1, options);
    const endless = Array.from({ length: 250 }, (_, index) =>
      cluster.read(`k${index}`, (actor) => actor.changes()).catch((error) => error.reason),
    );
    await cluster.pass(500);
    cluster.worker('w2', [cluster.actors(options)]);
    await cluster.pass(1_000);
    expect(await sharesOf('w2')).to.be.below(128);
    await cluster.pass(2_000);
    expect(await sharesOf('w2')).to.equal(128);
    const ending = KEYS.map((key) => cluster.read(key, answer(1)));
    await cluster.pass(100);
    await cluster.run(Promise.all([cluster.workers[0]!.drain(), ...ending]), 3_000);
    expect(new Set(await cluster.run(Promise.all(endless)))).to.deep.equal(new Set(['ACTOR_LOST']));
  });

  it('cut no stream when a worker joins, which gets its share as they end', async () => {
    await start(1);
    const streams = Array.from({ length: 300 }, (_, index) =>
      cluster.read(`k${index}`, async function* () {
        yield await cluster.sleep(25_000);
      }),
    );
    await cluster.pass(500);
    cluster.worker('w2', [cluster.actors(OLD)]);
    await cluster.pass(500);
    expect(await sharesOf('w2')).to.be.within(1, 127);
    await cluster.run(Promise.all(streams));
    await cluster.pass(500);
    expect(await sharesOf('w2')).to.equal(128);
  });

  it('do not let an endless stream block a new method', async () => {
    await start(1);
    const stream = cluster.read('a', (actor) => actor.changes()).catch(RpcError.from);
    await cluster.pass(100);
    cluster.worker('n1', [cluster.actors(OLD, 'total')]);
    await cluster.pass(500);
    expect(await cluster.run(next('a').total(undefined))).to.equal(0);
    expect(await cluster.run(stream)).to.include({ reason: 'ACTOR_LOST' });
  });

  it('count no redirect as a failure', async () => {
    await start(2);
    await all((key) => Promise.all([next(key).get(undefined), cluster.read(`${key}!`, answer(0))]));
    const counters = cluster.workers.map((worker) => worker.stats().server);
    expect(counters[0]!.dataCallsStarted + counters[1]!.dataCallsStarted).to.be.above(2 * KEYS.length);
    expect(counters.map(({ callsFailed }) => callsFailed)).to.deep.equal([0, 0]);
    expect(JSON.stringify(cluster.workers.map((worker) => worker.metrics())))
      .to.include('OK')
      .and.not.include('UNAVAILABLE');
  });
});

describe('actors after an outage of the directors', () => {
  for (const [leaseMs, outageMs] of [
    [500, 20_000],
    [60_000, 45_000],
    [60_000, 70_000],
    [60_000, 125_000],
  ] as const) {
    it(`return with the store, after ${outageMs} ms with a lease of ${leaseMs} ms`, async () => {
      const cluster = await new ScriptedCluster<number>('outage').start(2, { ...OLD, leaseMs });
      const director = cluster.nodes[0]!;
      const heal = cluster.isolate(director, cluster.workers);
      cluster.pause(director);
      cluster.call(KEYS[0]!, (actor) => actor.save(1)).catch(() => undefined);
      await cluster.pass(outageMs);
      cluster.resume(director);
      heal();
      const startMs = cluster.clock.nowMs();
      await cluster.run(Promise.all(KEYS.map((key) => cluster.call(key, (actor) => actor.save(2)))));
      expect(cluster.clock.nowMs() - startMs).to.be.below(6_000);
    });
  }
});

describe('actors with the development preset', () => {
  const start = () =>
    new ScriptedCluster<number>('development', mergeOptions('development', undefined), undefined, {
      idleTimeoutMs: 600_000,
    }).start(2, OLD);

  it('survive a breakpoint of two minutes', async () => {
    const cluster = await start();
    const call = cluster.call('a', (actor) => cluster.sleep(125_000).then(() => actor.save(1)), 200_000);
    await cluster.pass(100);
    for (const worker of cluster.workers) cluster.pause(worker);
    await cluster.pass(120_000);
    for (const worker of cluster.workers) cluster.resume(worker);
    await cluster.run(call);
    expect(await cluster.stateOf('a')).to.equal(1);
  });

  it('do not wait for the long lease of a killed worker once another one starts', async () => {
    const cluster = await start();
    cluster.crash(cluster.workers[0]!);
    cluster.worker('w3', [cluster.actors(OLD)]);
    await cluster.pass(4_000);
    const owners = await cluster.owners('scripted');
    expect([owners.size, ...new Set([...owners.values()].sort())]).to.deep.equal([256, 'w2', 'w3']);
  });
});

import { expect } from 'chai';
import { silentLogger } from '../../../src/base/index.js';
import type { Options } from '../../../src/config/index.js';
import type { Worker } from '../../../src/worker/worker.js';
import { directorOf, ids, metadataOf, registrationOf, SimulatedCluster } from './simulated-cluster.js';

/** A cluster whose workers know only `d1`, and are registered. */
async function started(seed: string, directorCount: number, workerCount = 1, options: Options = {}) {
  const cluster = new SimulatedCluster(seed, options);
  const directors = await cluster.directors(directorCount);
  const warnings: string[] = [];
  cluster.logger = { ...silentLogger, warn: (_: object, text?: string) => void warnings.push(text ?? '') };
  const workers = Array.from({ length: workerCount }, (_, at) => cluster.worker(`w${at}`));
  await cluster.until(() => workers.every(({ registered }) => registered));
  return { cluster, directors, workers, worker: workers[0]!, warnings };
}

/** Changes the worker's description, as the worker itself would. */
function publish(worker: Worker, step: string): void {
  Object.assign((worker as unknown as { readonly self: object }).self, { tags: { step } });
  registrationOf(worker).publish();
}

describe('a worker renews its lease without registering again', () => {
  for (const fault of ['pause', 'kill', 'close'] as const) {
    it(`at another director after a ${fault} of its own`, async () => {
      const { cluster, directors, worker, warnings } = await started(fault, 3);
      const own = directorOf(worker, directors);
      if (fault === 'close') await cluster.run(own.close());
      else cluster[fault](own);
      await cluster.clock.advance(8_000);
      expect(directorOf(worker, directors)).to.not.equal(own);
      expect(ids(directors.find((other) => other !== own)!.workers())).to.deep.equal(['w0']);
      expect(worker.stats().registration).to.include({ registrations: 1, failures: 0 });
      expect(warnings).to.deep.equal([]);
    });
  }

  it('on the same connection when its only director is always late', async () => {
    const { cluster, directors, worker, warnings } = await started('late', 1);
    cluster.process(directors[0]!).starve(0.1, 1_900);
    await cluster.clock.advance(5_000);
    const { counters } = cluster.endpoint(directors[0]!);
    const handshakes = counters.handshakesFull + counters.handshakesResumed;
    await cluster.clock.advance(20_000);
    expect(counters.handshakesFull + counters.handshakesResumed).to.equal(handshakes);
    expect(worker.stats().registration).to.include({ registrations: 1, failures: 0 });
    expect(warnings).to.deep.equal([]);
  });

  it('when all directors are starved of CPU', async () => {
    const { cluster, directors, workers } = await started('starved', 3, 6);
    for (const director of directors) {
      cluster.process(director).starve(0.1, 900);
      await cluster.clock.advance(300);
    }
    await cluster.clock.advance(30_000);
    expect(workers.map((worker) => worker.stats().registration.registrations)).to.deep.equal([1, 1, 1, 1, 1, 1]);
  });

  it('after a pause of the director that outlasts the lease, during which it counts as not registered', async () => {
    const { cluster, directors, worker, warnings } = await started('long pause', 1);
    cluster.pause(directors[0]!);
    await cluster.until(() => !worker.registered, 3_100);
    await cluster.clock.advance(10_000);
    cluster.resume(directors[0]!);
    await cluster.until(() => worker.registered, 2_000);
    expect(worker.stats().registration.registrations).to.equal(1);
    expect(warnings).to.deep.equal(['registration lost', 'not registered, trying again']);
  });
});

describe('a worker with a long lease', () => {
  it('counts as not registered as soon as no director can be reached', async () => {
    const { cluster, directors, worker } = await started('gone', 1, 1, { lease: { ttlMs: 600_000 } });
    await cluster.run(directors[0]!.close());
    await cluster.until(() => !worker.registered, 10_000);
  });
});

describe('workers that know one director', () => {
  it('spread over all, and return to one that was unreachable without moving between the others', async () => {
    const { cluster, directors, workers } = await started('spread', 3, 12);
    await cluster.clock.advance(32_000);
    const spread = workers.map((worker) => directorOf(worker, directors).id);
    expect(new Set(spread).size).to.equal(3);
    const follower = directors.find((director) => !metadataOf(director).group.leadership.isLeading)!;
    cluster.pause(follower);
    await cluster.until(() => workers.every((worker) => directorOf(worker, directors) !== follower), 2_000);
    expect(workers.filter((worker, at) => directorOf(worker, directors).id !== spread[at])).to.have.lengthOf(
      spread.filter((id) => id === follower.id).length,
    );
    cluster.resume(follower);
    await cluster.until(() => workers.every((worker, at) => directorOf(worker, directors).id === spread[at]), 35_000);
    for (const worker of workers) expect(worker.stats().registration).to.include({ registrations: 1, failures: 0 });
    await cluster.clock.advance(30_000);
    expect(workers.map((worker) => [...cluster.endpoint(worker).connections()].length)).to.deep.equal(
      Array(12).fill(1),
    );
  });
});

describe('a worker whose director is paused', () => {
  async function withPausedFollower(seed: string) {
    const nodes = await started(seed, 3, 6);
    const { cluster, directors, workers } = nodes;
    const leader = directors.find((director) => metadataOf(director).group.leadership.isLeading)!;
    await cluster.until(() => workers.some((worker) => directorOf(worker, directors) !== leader));
    const worker = workers.find((each) => directorOf(each, directors) !== leader)!;
    const paused = directorOf(worker, directors);
    cluster.pause(paused);
    return { cluster, worker, paused, record: () => leader.workers().find(({ id }) => id === worker.id) };
  }

  it('drains and deregisters at another one', async () => {
    const { cluster, worker, record } = await withPausedFollower('drain');
    await cluster.run(registrationOf(worker).drain(), 400);
    expect(record()?.state).to.equal('draining');
    await cluster.run(registrationOf(worker).close(), 400);
    expect(record()).to.equal(undefined);
  });

  it('keeps its latest description when that director resumes with an earlier one', async () => {
    const { cluster, worker, paused, record } = await withPausedFollower('publish');
    for (const step of ['a', 'b', 'c']) {
      publish(worker, step);
      await cluster.clock.advance(10);
    }
    await cluster.until(() => record()?.tags.step === 'c', 1_000);
    expect(worker.stats().registration.registrations, 'b is skipped').to.be.at.most(3);
    cluster.resume(paused);
    await cluster.clock.advance(3_000);
    expect(record()?.tags).to.deep.equal({ step: 'c' });
  });
});

describe('a worker that was partitioned briefly', () => {
  it('reports its draining state and its new description afterwards', async () => {
    const { cluster, directors, worker } = await started('retry', 1, 1, { lease: { ttlMs: 30_000 } });
    const director = directors[0]!;
    cluster.network.cut(worker.address, director.address);
    publish(worker, 'new');
    await cluster.run(registrationOf(worker).drain(), 1_100);
    await cluster.clock.advance(12_000);
    cluster.network.heal(worker.address, director.address);
    await cluster.until(
      () => director.workers()[0]?.state === 'draining' && director.workers()[0]?.tags.step === 'new',
    );
  });
});

import { expect } from 'chai';
import { pause, silentLogger } from '../../../src/base/index.js';
import { batched, defineService, implement, type Options, readiness } from '../../../src/index.js';
import { methodRef, SlotOutbox, type SlotRequest, SlotService } from '../../../src/rpc/index.js';
import { problemsOf } from '../../support/diagnose.js';
import { rejects } from '../../support/rejects.js';
import { type Job, jobsService, KINDS, Pool } from '../queue/pool.js';

const NO_RETRIES: Options = { retry: { attemptsMax: 1, budget: { tokensMax: 0 } } };

async function start(count: number, concurrency: number | undefined, options = NO_RETRIES) {
  const pool = await Pool.start('readiness', options);
  const { cluster } = pool;
  const log: string[] = [];
  const record = (_fields: unknown, message = '') => void (message.includes('ready') && log.push(message));
  cluster.logger = { ...silentLogger, info: record, warn: record };
  pool.service = jobsService(concurrency);
  const gpus = Array.from({ length: count }, () => readiness('gpu'));
  const workers = gpus.map((gpu) => pool.addWorker(concurrency, [gpu]));
  await cluster.until(() => workers.every(({ registered }) => registered));
  const client = await pool.client();
  const pauseDirector = () => cluster.pause(pool.directors[0]!);
  return { pool, cluster, gpus, workers, client, log, pauseDirector };
}

function workersOf(jobs: readonly Job[]): string[] {
  return [...new Set(jobs.flatMap(({ runs }) => runs.map(({ worker }) => worker)))].sort();
}

describe('an unready worker', () => {
  for (const concurrency of [undefined, 2]) {
    const calls = concurrency === undefined ? 'plain calls' : 'queued calls';

    it(`finishes its ${calls} and gets no new ones of any kind, until it is ready`, async () => {
      const { pool, cluster, gpus, workers, client } = await start(2, concurrency);
      const running = pool.submitMany(4, client, 5_000);
      await cluster.clock.advance(100);
      gpus[0]!.setUnready('it is too hot');
      await cluster.clock.advance(100);
      const later = KINDS.flatMap((kind) => pool.submitMany(5, client, 10, {}, kind));
      expect(await pool.finish()).to.deep.equal([]);
      expect([workersOf(running), workersOf(later)]).to.deep.equal([['w1', 'w2'], ['w2']]);
      expect(workers[0]!.stats().server.refusedUnready).to.equal(0);
      gpus[0]!.setReady();
      await cluster.clock.advance(100);
      const last = pool.submitMany(20, client, 10);
      expect(await pool.finish()).to.deep.equal([]);
      expect(workersOf(last)).to.deep.equal(['w1', 'w2']);
    });

    it(`passes ${calls} on without a director or a retry, and gets them again`, async () => {
      const { pool, cluster, gpus, client, pauseDirector } = await start(5, concurrency);
      pauseDirector();
      for (const gpu of gpus.slice(0, 4)) gpu.setUnready('it is too hot');
      const kinds = concurrency === undefined ? KINDS.slice(0, 2) : KINDS;
      const jobs = kinds.flatMap((kind) => pool.submitMany(10, client, 10, {}, kind));
      expect(await pool.finish()).to.deep.equal([]);
      expect(workersOf(jobs)).to.deep.equal(['w5']);
      for (const gpu of gpus) gpu.setReady();
      await cluster.clock.advance(1_200);
      const later = pool.submitMany(50, client, 10);
      expect(await pool.finish()).to.deep.equal([]);
      expect(workersOf(later)).to.have.length(5);
    });
  }

  it('loses the queued calls of its hash keys, even without a director', async () => {
    const options: Options = { ...NO_RETRIES, balancing: { strategy: 'consistentHash' } };
    const { pool, cluster, gpus, client, pauseDirector } = await start(2, 1, options);
    pauseDirector();
    const jobs = pool.submitMany(3, client, 1_000, { hashKey: 'a' });
    await cluster.clock.advance(500);
    gpus[workersOf(jobs)[0] === 'w1' ? 0 : 1]!.setUnready('it is too hot');
    expect(await pool.finish()).to.deep.equal([]);
    expect(workersOf(jobs)).to.have.length(2);
  });

  it('is used again after it has recovered out of reach of the directors', async () => {
    const { pool, cluster, gpus, client, pauseDirector } = await start(1, undefined);
    gpus[0]!.setUnready('it is too hot');
    await cluster.until(() => client.workers()[0]?.unready !== undefined);
    pauseDirector();
    const job = pool.submit(client, 10, { waitForReady: true, timeoutMs: 3_000 });
    gpus[0]!.setReady();
    expect(await pool.finish([job, pool.submit(client, 10)])).to.deep.equal([]);
  });

  for (const hasDirector of [true, false]) {
    for (const concurrency of [undefined, 1]) {
      const setting = `${hasDirector ? 'with' : 'without'} a director, concurrency ${concurrency}`;
      it(`names its reason to callers if no other is left, and lets patient calls wait: ${setting}`, async () => {
        const { pool, cluster, gpus, client, pauseDirector } = await start(2, concurrency, {});
        if (!hasDirector) pauseDirector();
        for (const gpu of gpus) gpu.setUnready('it is too hot');
        await cluster.clock.advance(100);
        const modes = [{}, { idempotent: true }, { waitForReady: true }];
        const hasty = modes.map((mode) => pool.submit(client, 10, { ...mode, timeoutMs: 1_500 }));
        const patient = modes.slice(1).map((mode) => pool.submit(client, 10, mode));
        expect(await pool.finish(hasty)).to.have.length(3);
        expect(hasty[0]!.error?.reason).to.equal(concurrency === undefined ? 'NO_WORKER' : 'DEADLINE');
        for (const { error } of hasty) {
          expect(error?.message).to.include('w1 and 1 more are not ready: gpu: it is too hot');
          expect(error?.maybeExecuted).to.equal(false);
        }
        gpus[1]!.setReady();
        expect(await pool.finish(patient)).to.deep.equal([]);
      });
    }
  }

  it('returns the calls that wait for their batch', async () => {
    const Model = defineService('model', { embed: batched<number, string>({ sizeMax: 8, waitMs: 1_000 }) });
    const { cluster, client } = await start(0, undefined);
    const gpu = readiness('gpu');
    const model = (id: string) => implement(Model, { embed: (inputs) => inputs.map(() => id) });
    const first = cluster.worker('first', [model('first'), gpu]);
    const calls = Promise.all([1, 2, 3].map((input) => client.service(Model).embed(input)));
    await cluster.until(() => first.stats().inFlight === 3);
    gpu.setUnready('it is too hot');
    cluster.worker('second', [model('second')]);
    expect(await cluster.run(calls)).to.deep.equal(['second', 'second', 'second']);
  });

  it('rejects calls, and withholds slots, in a way that earlier clients understand', async () => {
    const { pool, cluster, gpus, workers } = await start(1, 1);
    gpus[0]!.setUnready('it is too hot');
    const { channel } = cluster.channels().acquire({ address: workers[0]!.address, role: 'worker', id: undefined });
    const error = await cluster.run(channel.unary(methodRef(pool.service, 'cheap'), null).catch((thrown) => thrown));
    expect(error).to.include({ reason: 'DRAINING', retryable: true, maybeExecuted: false });
    // Such a client answers every grant with a request, and never asks again otherwise.
    const requests = new SlotOutbox<SlotRequest>();
    const request = { method: 'jobs.unary', count: 1, priority: 'data', waitedMs: 0, isProbe: false } as const;
    const granted: number[] = [];
    const exchange = async () => {
      requests.put({ ...request, unused: [] });
      for await (const grant of channel.bidiStream(methodRef(SlotService, 'exchange'), requests, {})) {
        if (granted.push((grant as { slots: number[] }).slots.length) === 2) return;
        requests.put({ ...request, unused: [] });
      }
    };
    const ended = exchange();
    await cluster.clock.advance(3_000);
    gpus[0]!.setReady();
    await cluster.run(ended);
    expect(granted).to.deep.equal([0, 1]);
  });

  it('shows its reason, escaped, in its probe, gauge and log, and in the status of the cluster', async () => {
    const { cluster, gpus, workers, client, log } = await start(2, 1);
    const gauge = () => workers[0]!.metrics().find(({ name }) => name === 'unready')?.samples[0]?.value;
    const problems = async () =>
      problemsOf({ answering: [], silent: [] }, await cluster.run(client.members()), 0).map(
        ({ state, what }) => `${state}: ${what}`,
      );
    gpus[0]!.setUnready('too\nhot');
    expect([workers[0]!.notReady(), gauge()]).to.deep.equal(['gpu: too\\nhot', 1]);
    await cluster.clock.advance(100);
    expect(await problems()).to.deep.equal(['degraded: worker w1 is not ready (gpu: too\\nhot)']);
    expect((await cluster.run(client.status())).queues?.[0]?.slots).to.equal(1);
    expect(client.registry.selectWorker().id).to.equal('w2');
    gpus[1]!.setUnready('too\nhot');
    await cluster.clock.advance(100);
    expect(await problems()).to.deep.equal(['down: worker w1 and 1 other worker are not ready (gpu: too\\nhot)']);
    for (const gpu of gpus) gpu.setReady();
    await cluster.clock.advance(1_100);
    expect([workers[0]!.notReady(), gauge(), await problems()]).to.deep.equal([undefined, 0, []]);
    const lines = ['the worker is not ready, and takes no new work', 'the worker is ready again'];
    expect(log).to.deep.equal(lines.flatMap((line) => [line, line]));
  });

  it('writes to the registry about once per second, however often it changes', async () => {
    const { cluster, gpus, workers, client } = await start(1, undefined);
    for (let count = 0; count < 200; count += 1) {
      gpus[0]!.setUnready(`change ${count}`);
      await cluster.clock.advance(10);
    }
    await cluster.until(() => client.workers()[0]?.unready === 'gpu: change 199');
    expect(workers[0]!.stats().registration.registrations).to.be.at.most(5);
  });

  it('gets no call before its first health check has passed', async () => {
    const { pool, cluster, client } = await start(0, undefined);
    const worker = pool.addWorker(undefined, [readiness('gpu', { check: () => pause(cluster.clock, 2_000) })]);
    const job = pool.submit(client, 10, { waitForReady: true });
    await cluster.until(() => client.workers().length === 1);
    await rejects(cluster.run(client.service(pool.service).cheap(null)), /the first health check/, 'UNAVAILABLE');
    await cluster.until(() => worker.notReady() === undefined);
    expect(job.runs).to.deep.equal([]);
    expect(await pool.finish()).to.deep.equal([]);
  });
});

import { expect } from 'chai';
import { batched, type Director, defineService, implement, unary } from '../../../src/index.js';
import { jobs } from '../../../src/jobs/index.js';
import { RegistryService } from '../../../src/registry/index.js';
import { methodRef } from '../../../src/rpc/index.js';
import { jobCluster } from './job-cluster.js';

describe('the queue gauges of jobs', () => {
  it("show a client's jobs on every director, however many methods and tags another client uses", async () => {
    const { cluster, directors, client, run, advance } = await jobCluster('gauges', 3);
    const tenant = jobs(cluster.client('tenant'));
    await run(Promise.all(times(256, (at) => tenant.method(`tenant.m${at}`)(null, { filter: `customer=c${at}` }))));
    const models = jobs(client).method('models.run');
    await run(models.all(times(3, (input) => ({ input, filter: 'model=big' }))));
    await advance(3_000);
    expect(gauge(directors, 'queue_waiting_calls', 'models.run')).to.deep.equal([3, 3, 3]);
    expect(gauge(directors, 'tag_queue_waiting_calls', 'models.run')).to.deep.equal([3, 3, 3]);
  });

  it("charge a client's share once for a series that many of its filters have in common", async () => {
    const { cluster, directors, client, run, advance } = await jobCluster();
    const submitTo = (submitter: typeof client, method: string, filters: readonly string[]) => {
      const submit = jobs(submitter).method(method);
      return run(submit.all(filters.map((filter) => ({ input: null, filter }))));
    };
    const manyTags = times(64, (at) => `customer=c${at}`);
    for (const id of ['a', 'b', 'c', 'd', 'e']) await submitTo(cluster.client(id), `${id}.run`, manyTags);
    const oneTag = times(64, (at) => `model=big,zone!=z${at}`);
    await submitTo(client, 'models.run', oneTag);
    await submitTo(client, 'models.train', ['model=big']);
    await advance(3_000);
    expect(gauge(directors, 'tag_queue_waiting_calls', 'models.run')).to.deep.equal([64]);
    expect(gauge(directors, 'tag_queue_waiting_calls', 'models.train')).to.deep.equal([1]);
  });

  it('add up the due jobs of all clients, until they start or are cancelled', async () => {
    const { directors, operator, work, start, run, advance } = await jobCluster();
    const waitingAndBusy = async () => {
      await advance(3_000);
      return ['queue_waiting_calls', 'queue_busy_slots'].flatMap((name) => gauge(directors, name, 'work.single'));
    };
    const unwanted = await run(work.single({}));
    await run(work.single({}, { delayMs: 600_000 }));
    await run(work.single({ ms: 10_000 }));
    await run(jobs(operator).method('work.single')({ ms: 10_000 }));
    expect(await waitingAndBusy()).to.deep.equal([3, 0]);
    await run(unwanted.cancel());
    start();
    expect(await waitingAndBusy()).to.deep.equal([1, 1]);
    await advance(20_000);
    expect(await waitingAndBusy()).to.deep.equal([0, 0]);
  });
});

describe('the slots in the queue gauges', () => {
  const Reports = defineService('reports', {
    plain: unary<number, number>(),
    keyed: unary<number, number>({ concurrencyPerKey: 3 }),
    limited: unary<number, number>({ concurrency: 105 }),
    batch: batched<number, number>({ sizeMax: 8, concurrency: 2, waitMs: 100 }),
    wide: unary<number, number>({ concurrency: 5_000 }),
  });
  const hang = () => new Promise<never>(() => {});
  const reports = implement(Reports, { plain: hang, keyed: hang, limited: hang, batch: hang, wide: hang });

  for (const { name, slots, running } of [
    { name: 'plain', slots: 100, running: 100 },
    { name: 'keyed', slots: 100, running: 100 },
    { name: 'limited', slots: 105, running: 105 },
    { name: 'batch', slots: 16, running: 16 },
    { name: 'wide', slots: 2_000, running: 110 },
  ]) {
    it(`are those that the jobs of a ${name} method can use, on every director`, async () => {
      const { cluster, directors, client, run, advance } = await jobCluster('gauges', 2);
      for (const id of ['w1', 'w2']) cluster.worker(id, [reports]);
      const method = `reports.${name}`;
      const submit = jobs(client).method(method);
      await run(submit.all(times(110, (input) => ({ input, fairnessKey: `tenant-${input}`, filter: 'name=w1' }))));
      await advance(4_000);
      expect(gauge(directors, 'queue_busy_slots', method)).to.deep.equal([running, running]);
      expect(gauge(directors, 'tag_queue_slots', method)).to.deep.equal([slots, slots]);
      expect(gauge(directors, 'queue_slots', method)).to.deep.equal([2 * slots, 2 * slots]);
      const { queues = [] } = await run(client.status());
      expect(queues.find((queue) => queue.method === method)?.slots).to.equal(2 * slots);
    });
  }

  it('are those of calls while a method has no jobs, whatever a client reports', async () => {
    const { cluster, directors, run, advance } = await jobCluster();
    cluster.worker('w1', [reports]);
    await advance(1_000);
    const queues = [{ method: 'reports.keyed', waiting: 1, oldestWaitMs: 0, busySlots: 0, jobsPerWorker: 1 }];
    const { id, address } = directors[0]!;
    const director = { id, address, role: 'director' } as const;
    const report = { missing: [], ejected: [], queues };
    await run(cluster.channels().ask(director, methodRef(RegistryService, 'report'), report, {}));
    expect(gauge(directors, 'queue_waiting_calls', 'reports.keyed')).to.deep.equal([1]);
    expect(gauge(directors, 'queue_slots', 'reports.keyed')).to.deep.equal([8_192]);
  });
});

/** The value at each director. */
function gauge(directors: readonly Director[], name: string, method: string): (number | undefined)[] {
  return directors.map((director) => {
    const metric = director.metrics().find((each) => each.name === name);
    return metric?.samples.find(({ labels }) => labels?.method === method)?.value;
  });
}

function times<T>(length: number, create: (at: number) => T): T[] {
  return Array.from({ length }, (_, at) => create(at));
}

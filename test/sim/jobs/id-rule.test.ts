import { expect } from 'chai';
import { directorsOf } from '../../../src/jobs/directors.js';
import { type JobCaller, jobs, type SubmitOptions } from '../../../src/jobs/index.js';
import { toBytes } from '../../../src/jobs/protocol/messages.js';
import { rejects } from '../../support/rejects.js';
import { jobCluster, shared, Work } from './job-cluster.js';

const put = (value: string) => ({ do: [{ put: 'order', value }] });

for (const submitter of ['its own client', 'another client that shares it', 'a parent']) {
  for (const state of ['delayed', 'succeeded']) {
    describe(`a submit by ${submitter} with the id of a ${state} job`, () => {
      const FIRST = { ms: 1, resultBytes: 7_654 };
      let sim: Awaited<ReturnType<typeof jobCluster>>;
      let once: typeof sim.work.once;
      let options: SubmitOptions;
      const version = async () => (await sim.run(sim.client.metadata.get('order')))?.version;

      before(async () => {
        sim = await jobCluster();
        const { cluster, client, work, run, start, advance, runs } = sim;
        const isOther = submitter.startsWith('another');
        start(1, [], isOther ? shared(Work) : Work);
        await run(work.safe({ ms: 1e9 }));
        await advance(2_000);
        options = submitter === 'a parent' ? { parent: runs[0]!.context } : {};
        const delayMs = state === 'delayed' ? '1d' : 0;
        await run(work.once(FIRST, { ...options, id: 'x', transaction: put('paid'), delayMs }));
        await run(work.once(FIRST, { ...options, id: 'plain' }));
        await advance(2_000);
        expect((await run(work.once.get('x').status()))?.state).to.equal(state);
        once = jobs(isOther ? cluster.client('bob') : client).service(Work).once;
      });

      it('is a duplicate with the same input and transaction, whatever its tracing headers and the order of keys', async () => {
        for (const transaction of [put('paid'), undefined]) {
          const own = {
            ...options,
            id: 'x',
            transaction,
            headers: { traceparent: '2', baggage: '3', 'x-request-id': '4' },
          };
          expect(await sim.run(once({ resultBytes: 7_654, ms: 1 }, own))).to.include({ isDuplicate: true });
        }
        expect(await version()).to.equal(1);
      });

      it('conflicts with another input, and reveals nothing about the first', async () => {
        const error = await sim.run(once({ ms: 2 }, { ...options, id: 'x' }).catch((thrown) => thrown));
        expect(error).to.deep.include({ reason: 'JOB_ID_CONFLICT', maybeExecuted: false, details: { id: 'x' } });
        expect(error.message).to.match(/^the job "x" of work.once has another input: [a-zB ,:']+$/);
      });

      it('conflicts with another fairness key or header', async () => {
        await rejects(sim.run(once(FIRST, { ...options, id: 'x', fairnessKey: 'acme' })), /has another fairness key/);
        const headers = { tenant: 'acme' };
        await rejects(sim.run(once(FIRST, { ...options, id: 'x', headers })), /another value of the header tenant:/);
        const items = ['a', 'b'].map((fairnessKey) => ({ id: 'twice', input: FIRST, fairnessKey }));
        await rejects(sim.run(once.all(items, options)), /fairness key in the same submit/);
      });

      it('conflicts with a transaction that was not committed with the job', async () => {
        await rejects(sim.run(once(FIRST, { ...options, id: 'x', transaction: put('refunded') })), /transaction/);
        await rejects(sim.run(once(FIRST, { ...options, id: 'plain', transaction: put('paid') })), /transaction/);
        expect(await version()).to.equal(1);
      });

      it('stores nothing of a batch with a conflict, also one within the batch', async () => {
        for (const id of ['x', 'new']) {
          const items = [
            { id: 'new', input: {} },
            { id, input: { ms: 2 } },
          ];
          await rejects(sim.run(once.all(items, { ...options, transaction: put('new') })), /another input/);
        }
        expect([await sim.run(once.get('new').status()), await version()]).to.deep.equal([undefined, 1]);
      });

      it('is a duplicate with any input, transaction, fairness key and headers if the id alone names the work', async () => {
        const items = [2, 3].map((ms) => ({ id: 'x', input: { ms } }));
        const others = { transaction: put('refunded'), fairnessKey: 'acme', headers: { tenant: 'acme' } };
        const all = await sim.run(once.all(items, { ...options, ...others, matchBy: 'id' }));
        expect([...all.map(({ isDuplicate }) => isDuplicate), await version()]).to.deep.equal([true, true, 1]);
      });

      it('commits its transaction once with a batch that has a new job too', async () => {
        const items = ['x', 'next'].map((id) => ({ id, input: FIRST }));
        for (const _ of [1, 2]) await sim.run(once.all(items, { ...options, transaction: put('next') }));
        expect(await version()).to.equal(2);
      });
    });
  }
}

describe('a submit that its client repeats', () => {
  for (const id of ['named', undefined]) {
    it(`is no conflict under the next leader after its ${id ?? 'unnamed'} job has succeeded`, async () => {
      const { client, work, run, start, advance, runs, kill, leader } = await jobCluster('jobs', 3);
      const copies: Parameters<JobCaller['unary']>[] = [];
      const unary: JobCaller['unary'] = (...call) => {
        copies.push(call);
        return client.unary(...call);
      };
      start();
      const input = { ms: 1, data: new Uint8Array(5_000) };
      const { once } = jobs({ unary } as JobCaller).service(Work);
      await run(work.once.get((await run(once(input, { id, transaction: put('paid') }))).id).result());
      kill(leader()!);
      await advance(5_000);
      expect(await run(client.unary(...copies[0]!))).to.deep.include({ areNew: [id !== undefined] });
      expect([runs.length, (await run(client.metadata.get('order')))?.version]).to.deep.equal([1, 1]);
    });
  }
});

describe('the handle from a submit', () => {
  for (const how of ['its own removal', 'another removal', 'expiry']) {
    it(`does not reach the next job with its id after ${how}`, async () => {
      const { work, run, start, advance } = await jobCluster();
      start();
      await run(work.safe.configure({ keepMs: '30s' }));
      const own = await run(work.safe({}, { id: 'x' }));
      if (how === 'expiry') await advance(35_000);
      else await run((how === 'its own removal' ? own : work.safe.get('x')).remove());
      await run(work.safe({ ms: 1 }, { id: 'x' }));
      await rejects(run(own.result()), /has no job "x"/);
      await run(own.remove());
      expect(await run(work.safe.get('x').result())).to.be.a('string');
    });
  }
});

describe('a submit by an earlier copy of the package, which cannot see a parent job', () => {
  it('is rejected with the remedy', async () => {
    const { client, work, run } = await jobCluster();
    const request = { method: 'work.once', jobs: [{ id: 'x', input: toBytes({}, 'input') }], withStamps: true };
    await rejects(run(directorsOf(client).submit(request)), /must be 0.9.0 or newer/);
    expect(await run(work.once.list())).to.deep.equal([]);
  });
});

describe("matchBy: 'id'", () => {
  it('needs an id', async () => {
    const { work, run } = await jobCluster();
    await rejects(run(work.safe({}, { matchBy: 'id' })), /needs an id/);
  });
});

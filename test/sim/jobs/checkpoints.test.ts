import { expect } from 'chai';
import { pause } from '../../../src/base/index.js';
import { type CallContext, defineService, implement, type Options, serverStream } from '../../../src/index.js';
import { jobOf, jobs } from '../../../src/jobs/index.js';
import { rejects } from '../../support/rejects.js';
import { jobCluster } from './job-cluster.js';

type Progress = { step: number; padding?: Uint8Array };
/** What one attempt does after it has yielded `steps` further messages, `everyMs` apart. */
type Plan = { steps: number; everyMs?: number; bytes?: number; end?: 'throw' | 'hang' | 'drain' };

const Import = defineService('import', {
  rows: serverStream<Plan[], Progress>({ idempotent: true }),
});

async function start(directorCount = 1, options: Options = {}) {
  const sim = await jobCluster('checkpoints', directorCount, options, 1 << 20);
  const { cluster } = sim;
  /** The step at which each attempt has begun. */
  const begun: (number | undefined)[] = [];
  const state = { yielded: 0 };
  async function* rows(plans: Plan[], context: CallContext) {
    const before = jobOf<Progress>(context)?.progress?.step;
    const { steps, everyMs, bytes = 0, end } = plans[begun.push(before) - 1] ?? { steps: 0 };
    for (let step = 1; step <= steps; step++) {
      if (everyMs !== undefined) await pause(cluster.clock, everyMs);
      if (end === 'drain') await pause(cluster.clock, 1e9, context.drainSignal);
      state.yielded = (before ?? 0) + step;
      yield { step: state.yielded, padding: new Uint8Array(bytes) };
    }
    if (end === 'hang') await pause(cluster.clock, 1e9, context.signal);
    if (end !== undefined) throw new Error('the attempt is unfinished');
  }
  const service = implement(Import, { rows });
  return {
    ...sim,
    begun,
    state,
    rows: jobs(sim.client).service(Import).rows,
    start: () => sim.start(1, [service]),
    reached: (step: number) => cluster.until(() => state.yielded === step),
  };
}

describe("the progress of a job's attempt", () => {
  it('reaches the next attempts, even if the handler throws right after it', async () => {
    const { rows, start: addWorker, run, begun } = await start();
    addWorker();
    const job = await run(rows([{ steps: 3, end: 'throw' }, { steps: 0, end: 'throw' }, { steps: 2 }]));
    expect((await run(job.result())).step).to.equal(5);
    expect(begun).to.deep.equal([undefined, 3, 3]);
  });

  it('is the result if the next attempt has nothing left to yield', async () => {
    const { rows, start: addWorker, run } = await start();
    addWorker();
    expect((await run((await run(rows([{ steps: 3, end: 'throw' }]))).result())).step).to.equal(3);
  });

  it('survives retry(), but reaches no later job with the same id', async () => {
    const { rows, start: addWorker, run, begun } = await start();
    addWorker();
    const plans: Plan[] = [{ steps: 3, end: 'throw' }, { steps: 1, end: 'throw' }, { steps: 1 }];
    const job = await run(rows(plans, { id: 'a', attempts: 1 }));
    await rejects(run(job.result()), /./);
    await run(job.retry());
    await rejects(run(job.result()), /./);
    await run(job.remove());
    await run((await run(rows(plans, { id: 'a' }))).result());
    expect(begun).to.deep.equal([undefined, 3, undefined]);
  });

  it('includes what the handler yields at a drain', async () => {
    const { cluster, rows, start: addWorker, run, begun } = await start();
    const worker = addWorker();
    const job = await run(rows([{ steps: 1, end: 'drain' }]));
    await cluster.until(() => begun.length === 1);
    await run(worker.drain());
    addWorker();
    await run(job.result());
    expect(begun).to.deep.equal([undefined, 1]);
  });

  it('survives the crash of its worker', async () => {
    const { rows, start: addWorker, run, advance, kill, reached, begun } = await start();
    const worker = addWorker();
    const job = await run(rows([{ steps: 7, end: 'hang' }]));
    await reached(7);
    await advance(50);
    kill(worker);
    addWorker();
    await run(job.result());
    expect(begun).to.deep.equal([undefined, 7]);
  });

  it('is sent again to a new leader, if the previous one has not stored it', async () => {
    const { rows, start: addWorker, run, advance, kill, leader, reached, begun } = await start(3);
    const worker = addWorker();
    // So large that it waits for its write.
    const job = await run(rows([{ steps: 1, bytes: 400_000, end: 'hang' }]));
    await reached(1);
    await advance(1_000);
    kill(leader()!);
    await advance(20_000);
    expect((await run(job.status()))?.progress?.step).to.equal(1);
    kill(worker);
    addWorker();
    await run(job.result());
    expect(begun).to.deep.equal([undefined, 1]);
  });

  it('survives the crash of all nodes, except for its last 2 s', async () => {
    const { cluster, directors, rows, start: addWorker, run, kill, reached, begun } = await start();
    const worker = addWorker();
    const job = await run(rows([{ steps: 1_000, everyMs: 100 }]));
    await reached(55);
    for (const node of [worker, ...directors]) kill(node);
    await run((await cluster.restarted(1, 1)).begin());
    addWorker();
    await run(job.result());
    expect(begun[1]).to.be.within(35, 55);
  });

  it('goes back to that of the backup after a restore, although its worker has got further', async () => {
    const { cluster, directors, operator, rows, start: addWorker, run, advance, kill, reached, begun } = await start();
    addWorker();
    const job = await run(rows([{ steps: 3, everyMs: 5_000, end: 'hang' }]));
    await reached(1);
    await advance(2_000);
    const backup = await cluster.backup(operator);
    await reached(3);
    kill(directors[0]!);
    await run((await cluster.restored(backup)).begin());
    await run(job.result());
    expect(begun).to.deep.equal([undefined, 1]);
  });

  for (const [bytes, writesMax] of [
    [0, 21],
    [256 * 1024, 5],
  ] as const) {
    it(`costs at most ${writesMax} writes in 20 s with 10 messages of ${bytes} bytes per second`, async () => {
      const { client, rows, start: addWorker, run, reached } = await start();
      addWorker();
      await run(rows([{ steps: 1_000, everyMs: 100, bytes }]));
      const revisionAt = async (step: number) => {
        await reached(step);
        return (await run(client.metadata.range('none'))).revision;
      };
      const before = await revisionAt(10);
      expect((await revisionAt(210)) - before).to.be.within(3, writesMax);
    });
  }

  it('counts against the quota until the job succeeds', async () => {
    const { client, rows, start: addWorker, run } = await start();
    addWorker();
    const usedBytes = async () => (await run(jobs(client).queues()))[0]?.bytes;
    const job = await run(rows([{ steps: 1, bytes: 100_000, end: 'throw' }, { steps: 1 }], { attempts: 1 }));
    await rejects(run(job.result()), /./);
    expect(await usedBytes()).to.be.above(100_000);
    await run(job.retry());
    await run(job.result());
    expect(await usedBytes()).to.be.below(10_000);
  });

  it('leaves the stored message in place if it exceeds the quota, with a warning', async () => {
    const { rows, start: addWorker, run, begun, warnings } = await start(1, { metadata: { jobBytesMax: 1 << 20 } });
    addWorker();
    await run(rows.all([1, 2].map(() => ({ input: [{ steps: 0, pad: new Uint8Array(300_000) }], delayMs: '1h' }))));
    const job = await run(
      rows([
        { steps: 1, end: 'throw' },
        { steps: 1, bytes: 500_000, end: 'throw' },
      ]),
    );
    await run(job.result());
    expect(begun).to.deep.equal([undefined, 1, 1]);
    expect(warnings.join()).to.include('the progress of the jobs of client:c1 is not stored');
  });
});

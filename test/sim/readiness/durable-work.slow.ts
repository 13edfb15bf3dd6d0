import { expect } from 'chai';
import { shardOfKey } from '../../../src/actors/definition/index.js';
import { batched, defineService, implement, readiness } from '../../../src/index.js';
import { jobs } from '../../../src/jobs/index.js';
import { schedule } from '../../../src/schedule/index.js';
import { ScriptedCluster } from '../actors/scripted.js';
import { jobCluster } from '../jobs/job-cluster.js';
import { scheduledCluster } from '../schedule/scheduled-cluster.js';

describe('the jobs of an unready worker', () => {
  it('continue, while new ones wait for another worker or for its recovery, and lose no attempt', async () => {
    const { cluster, start, work, runs, run, advance } = await jobCluster();
    const [firstGpu, secondGpu] = [readiness('gpu'), readiness('gpu')];
    start(1, [firstGpu]);
    const running = await run(work.once({ ms: 20_000 }));
    await cluster.until(() => runs.length === 1);
    firstGpu.setUnready('it is too hot');
    const waiting = await run(work.once({}));
    await advance(10_000);
    expect(runs).to.have.length(1);
    start(1, [secondGpu]);
    await run(Promise.all([running.result(), waiting.result()]));
    secondGpu.setUnready('it is too hot');
    const last = await run(work.once({}));
    await advance(10_000);
    expect(runs).to.have.length(2);
    firstGpu.setReady();
    await run(last.result());
    expect(runs.map(({ worker, attempt }) => `${worker.id}/${attempt}`)).to.deep.equal(['w1/1', 'w2/1', 'w1/1']);
  });

  it('move if they are still waiting for their batch, although the method is not idempotent', async () => {
    const Model = defineService('model', { embed: batched<null, string>({ sizeMax: 8, waitMs: 5_000 }) });
    const { cluster, client, run } = await jobCluster();
    const gpu = readiness('gpu');
    const model = (id: string) => implement(Model, { embed: (inputs) => inputs.map(() => id) });
    const first = cluster.worker('first', [model('first'), gpu]);
    const job = await run(jobs(client).service(Model).embed(null));
    await cluster.until(() => first.nodeStats().calls.data.inFlight === 1);
    await cluster.clock.advance(1_000);
    gpu.setUnready('it is too hot');
    cluster.worker('second', [model('second')]);
    expect(await run(job.result())).to.equal('second');
  });
});

describe('the scheduled runs of an unready worker', () => {
  it('go to other workers, and wait for it if there are none', async () => {
    const { cluster, until, secondOf } = await scheduledCluster('readiness');
    const runs: string[] = [];
    const [first, second] = ['w1', 'w2'].map((id) => {
      const gpu = readiness('gpu');
      const job = schedule('job', { every: 10_000 }, ({ scheduledAt }) => {
        runs.push(`${id} ${secondOf(scheduledAt)}`);
      });
      gpu.setUnready('it is too hot');
      cluster.worker(id, [job, gpu]);
      return gpu;
    });
    second!.setReady();
    await until(45);
    second!.setUnready('it is too hot');
    await until(55);
    expect(runs).to.deep.equal(['w2 10', 'w2 20', 'w2 30', 'w2 40']);
    first!.setReady();
    await until(58);
    expect(runs.slice(4)).to.deep.equal(['w1 50']);
  });
});

describe('the actors of an unready worker', () => {
  async function start(count: number) {
    const cluster = new ScriptedCluster<{ count: number }>('readiness');
    const actors = cluster.actors({ state: () => ({ count: 0 }), idleMs: 20_000 });
    const gpus = Array.from({ length: count }, () => readiness('gpu'));
    await cluster.begin(1, [actors]);
    const add = (id: string, ...others: typeof gpus) => cluster.worker(id, [actors, ...others]);
    for (const [at, gpu] of gpus.entries()) add(`w${at + 1}`, gpu);
    await cluster.pass(500);
    const shardsOf = async (id: string) =>
      [...(await cluster.owners('scripted')).values()].filter((owner) => owner === id).length;
    return { cluster, gpus, add, shardsOf };
  }

  it('stay and are served until they are idle, while its other shards move', async () => {
    const { cluster, gpus, add, shardsOf } = await start(1);
    const active = await cluster.run(cluster.call('a', ({ fencingToken }) => fencingToken));
    gpus[0]!.setUnready('it is too hot');
    add('w2');
    await cluster.pass(2_000);
    expect([await shardsOf('w1'), await shardsOf('w2')]).to.deep.equal([1, 255]);
    expect(await cluster.run(cluster.call('a', ({ fencingToken }) => fencingToken))).to.equal(active);
    await cluster.pass(45_000);
    expect(await shardsOf('w1')).to.equal(0);
    gpus[0]!.setReady();
    await cluster.pass(2_000);
    expect([await shardsOf('w1'), await shardsOf('w2')]).to.deep.equal([128, 128]);
  });

  it('move with their shard, after their running call, when a new actor needs it', async () => {
    const { cluster, gpus, add, shardsOf } = await start(1);
    const running = cluster.call('a', async (actor) => {
      await cluster.sleep(5_000);
      await actor.save({ count: 7 });
    });
    await cluster.pass(100);
    gpus[0]!.setUnready('it is too hot');
    add('w2');
    await cluster.pass(1_000);
    expect(await cluster.stateOf(neighbourOf('a'))).to.deep.equal({ count: 0 });
    await cluster.run(running);
    expect([await shardsOf('w1'), await cluster.stateOf('a')]).to.deep.equal([0, { count: 7 }]);
  });

  it('are not activated while no worker is ready, and the error says why', async () => {
    const { cluster, gpus } = await start(2);
    await cluster.stateOf('a');
    for (const gpu of gpus) gpu.setUnready('it is too hot');
    await cluster.pass(1_000);
    const error = await cluster.failure(cluster.call('b', () => 1, 2_000));
    expect(error.message).to.include('is not ready: gpu: it is too hot');
    expect(error.maybeExecuted).to.equal(false);
    expect(await cluster.stateOf('a')).to.deep.equal({ count: 0 });
    const waiting = cluster.call('b', () => 1);
    gpus[1]!.setReady();
    expect(await cluster.run(waiting)).to.equal(1);
  });
});

/** Returns another key of the same shard. */
function neighbourOf(key: string): string {
  let number = 0;
  while (shardOfKey(`k${number}`) !== shardOfKey(key)) number += 1;
  return `k${number}`;
}

import { expect } from 'chai';
import { Prng, pause, silentLogger } from '../../../src/base/index.js';
import { recoverStorage } from '../../../src/director/bootstrap/recovery.js';
import type { DirectorStorage } from '../../../src/director/storage.js';
import { createGateway } from '../../../src/http/gateway.js';
import { type Director, readiness } from '../../../src/index.js';
import { WorkerRequests } from '../../../src/jobs/broker/worker-requests.js';
import { rejects } from '../../support/rejects.js';
import { jobCluster, outcomesOf, Work } from './job-cluster.js';

/** A director with a disk, a worker, and the means to replace the director while everything else keeps running. */
async function start() {
  const sim = await jobCluster('new history', 1, {}, 1 << 20);
  const { cluster, run } = sim;
  let director = sim.directors[0]!;
  const worker = sim.start();
  async function replaceBy(next: () => Promise<Director>): Promise<void> {
    sim.kill(director);
    director = await next();
    await run(director.begin());
  }
  return {
    ...sim,
    worker,
    backup: () => cluster.backup(sim.operator),
    restore: (backup: readonly Uint8Array[]) => replaceBy(() => cluster.restored(backup)),
    returnToOriginal: () => replaceBy(() => cluster.restarted(1, 1)),
    started: (count: number) => cluster.until(() => sim.runs.length === count),
  };
}

describe('jobs at a new history', () => {
  it('lose their running attempts, although the backup has their claims', async () => {
    const { work, runs, run, backup, restore, started, ids } = await start();
    const all = [
      await run(work.safe({ ms: 10_000 }, { id: 'safe' })),
      await run(work.once({ ms: 10_000 }, { id: 'once' })),
    ];
    await started(2);
    await restore(await backup());
    expect(await run(outcomesOf(all))).to.deep.equal(['succeeded', 'JOB_INTERRUPTED']);
    expect(runs.map(({ context }) => context.signal.reason?.reason).slice(0, 2)).to.deep.equal([
      'JOB_CLAIM_LOST',
      'JOB_CLAIM_LOST',
    ]);
    expect(ids()).to.equal('safe once safe');
  });

  it('do not start again before the former attempt has ended, and ignore its result', async () => {
    const { work, runs, hooks, run, backup, restore, started } = await start();
    const job = await run(work.safe({ ms: 4_000, ignoresSignal: true }));
    await started(1);
    const hadEnded: boolean[] = [];
    hooks.onRun = () => void hadEnded.push(runs[0]!.hasEnded);
    await restore(await backup());
    expect(await run(job.result())).to.equal('1');
    expect(hadEnded).to.deep.equal([true]);
  });

  it('do not take a result that was still to be reported, because the writes of its handler are lost', async () => {
    const { work, runs, run, advance, worker, setConnected, backup, restore, started } = await start();
    const all = [await run(work.safe({ ms: 1_000 })), await run(work.once({ ms: 1_000 }))];
    await started(2);
    const taken = await backup();
    setConnected(worker, false);
    await advance(1_500);
    expect(runs.map(({ hasEnded }) => hasEnded)).to.deep.equal([true, true]);
    await restore(taken);
    setConnected(worker, true);
    expect(await run(all[0]!.result())).to.equal('2');
    await rejects(run(all[1]!.result()), /restored or replaced during the attempt/);
  });

  it('run at most once if they are not idempotent, also when the original cluster returns', async () => {
    const { cluster, work, run, advance, backup, restore, returnToOriginal, started, ids } = await start();
    const empty = await backup();
    const job = await run(work.once({ ms: 1e6 }, { id: 'once' }));
    await started(1);
    await restore(empty);
    await advance(20_000);
    // The worker's polls overtake its report.
    const { report } = WorkerRequests.prototype;
    WorkerRequests.prototype.report = async function (...request) {
      await pause(cluster.clock, 1_000);
      return await report.apply(this, request);
    };
    try {
      await returnToOriginal();
      await advance(20_000);
    } finally {
      WorkerRequests.prototype.report = report;
    }
    await rejects(run(job.result()), /restored or replaced during the attempt/);
    expect(ids()).to.equal('once');
  });

  it('that it lacks end their waits, and never get the result of a later job with their id', async () => {
    const { work, runs, run, backup, restore, started } = await start();
    const empty = await backup();
    const [job, stream] = [await run(work.safe({ ms: 1e6 }, { id: 'a' })), await run(work.steps(1_000))];
    await started(1);
    const progress = stream.progress();
    await run(progress.next());
    const follow = async (): Promise<void> => {
      for await (const _ of progress);
    };
    const waits = Promise.allSettled([job.result(), work.safe.get('a').result(), follow()]);
    await restore(empty);
    expect((await run(waits)).map((each) => each.status === 'rejected' && each.reason.reason)).to.deep.equal(
      Array(3).fill('JOB_UNKNOWN'),
    );
    expect(await run((await run(work.safe({}, { id: 'a' }))).result())).to.equal('1');
    expect(await run(outcomesOf([job]))).to.deep.equal(['JOB_UNKNOWN']);
    expect(runs[0]!.context.signal.reason.reason).to.equal('JOB_CLAIM_LOST');
  });

  it('that it lacks are not found by a gateway, which submits new ones', async () => {
    const { client, run, backup, restore } = await start();
    const gateway = createGateway(client, { services: [Work], jobs: ['work.safe'], logger: silentLogger });
    const fetch = (path: string, init?: RequestInit) => run(gateway(new Request(`http://localhost${path}`, init)));
    async function submit(): Promise<string> {
      const headers = { prefer: 'respond-async', 'content-type': 'application/json' };
      const response = await fetch('/work/safe', { method: 'POST', headers, body: '{}' });
      return ((await response.json()) as { readonly path: string }).path;
    }
    const empty = await backup();
    const former = await submit();
    await restore(empty);
    expect([(await fetch(former)).status, (await fetch(await submit())).status]).to.deep.equal([404, 200]);
  });

  it('that had ended since the backup run again, or are interrupted', async () => {
    const { work, run, advance, backup, restore } = await start();
    const all = [await run(work.safe({}, { delayMs: 5_000 })), await run(work.once({}, { delayMs: 5_000 }))];
    const taken = await backup();
    await run(outcomesOf(all));
    await advance(1_000);
    await restore(taken);
    expect(await run(outcomesOf(all))).to.deep.equal(['succeeded', 'JOB_INTERRUPTED']);
    expect(await run(all[0]!.result())).to.equal('2');
  });

  it('are not submitted again if the former cluster may have stored them', async () => {
    const { cluster, client, directors, work, run, advance, backup, restore, started, ids } = await start();
    const empty = await backup();
    await run((await run(work.safe({}, { id: 'first' }))).result());
    const [from, to] = [directors[0]!.address, cluster.endpoint(client).address];
    cluster.network.cutOneWay(from, to);
    const submitting = Promise.allSettled([work.once({}, { id: 'once' })]);
    await started(2);
    await restore(empty);
    cluster.network.heal(from, to);
    const [outcome] = await run(submitting);
    await advance(5_000);
    expect(ids()).to.equal('first once');
    expect((outcome as PromiseRejectedResult).reason).to.include({ maybeExecuted: true });
  });
});

describe('a recovery from a survivor that lags', () => {
  /** `lag` cuts `d1` off from the other directors, and `recover` makes it the only one. */
  async function startThree() {
    const sim = await jobCluster('lagging survivor', 3, {}, 1 << 20);
    const { cluster, directors, run } = sim;
    const { storages } = cluster as unknown as { readonly storages: Map<string, DirectorStorage> };
    return {
      ...sim,
      async lag(): Promise<void> {
        await sim.advance(1_000);
        for (const { address } of directors.slice(1)) cluster.network.cut(directors[0]!.address, address);
      },
      async recover(): Promise<void> {
        for (const director of directors) sim.kill(director);
        await run(recoverStorage(storages.get('d1')!, { clock: cluster.clock, random: new Prng('recovery') }));
        await run((await cluster.restarted(1, 1)).begin());
      },
    };
  }

  it('interrupts a job that is not idempotent, and that the lost majority has run', async () => {
    const { work, start, run, advance, lag, recover, ids } = await startThree();
    start();
    const job = await run(work.once({}, { id: 'once', delayMs: 5_000 }));
    await lag();
    await run(job.result());
    await advance(1_000);
    await recover();
    await rejects(run(job.result()), /before the recovery/);
    expect(ids()).to.equal('once');
  });

  it("replaces the survivor's outdated record of a worker", async () => {
    const { cluster, client, start, advance, lag, recover } = await startThree();
    let isHealthy = false;
    start(1, [readiness('volume', { check: () => isHealthy })]);
    const isUnready = () => client.workers()[0]?.unready !== undefined;
    await cluster.until(isUnready);
    await lag();
    isHealthy = true;
    await cluster.until(() => !isUnready());
    await recover();
    await advance(30_000);
    expect([client.workers().length, isUnready()]).to.deep.equal([1, false]);
  });
});

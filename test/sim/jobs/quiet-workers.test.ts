import { expect } from 'chai';
import { JobBroker } from '../../../src/jobs/broker/index.js';
import { WorkerRequests } from '../../../src/jobs/broker/worker-requests.js';
import type { JobRequest } from '../../../src/jobs/protocol/index.js';
import { around } from '../queue/mutants.js';
import { itemsOf, jobCluster, outcomesOf } from './job-cluster.js';

/** A cluster whose workers have just run jobs, and now wait for more. */
async function warmCluster(workerCount: number, directorCount = 1) {
  const world = await jobCluster('quiet', directorCount);
  const { cluster, work, run, runs } = world;
  const workers = Array.from({ length: workerCount }, (_, at) => world.start(1 + (at % directorCount)));
  await cluster.until(() => workers.every(({ registered }) => registered));
  const runAll = async (count: number) => await run(outcomesOf(await run(work.once.all(itemsOf(count, {})))));
  while (new Set(runs.map(({ worker }) => worker)).size < workerCount) await runAll(2 * workerCount);
  runs.length = 0;
  return { ...world, workers, runAll };
}

/** How many long polls arrive at the leader during `work`. */
async function countPolls(work: () => Promise<unknown>): Promise<number> {
  let count = 0;
  const restore = around(WorkerRequests, 'take', (_requests, proceed) => {
    count += 1;
    return proceed();
  });
  await work().finally(restore);
  return count;
}

describe('jobs for a worker that has been quiet', () => {
  // The leader holds the worker's last poll for 2 s, and expects the next for 1 s.
  for (const [afterMs, directorCount] of [
    [550, 1],
    [1_000, 3],
    [1_990, 1],
    [2_100, 1],
    [2_600, 1],
  ] as const) {
    it(`soon run elsewhere if it died ${afterMs} ms ago`, async () => {
      const { cluster, workers, runs, runAll, kill, advance } = await warmCluster(2, directorCount);
      kill(workers[0]!);
      await advance(afterMs);
      const submittedMs = cluster.clock.nowMs();
      expect(await runAll(10)).to.deep.equal(Array(10).fill('succeeded'));
      expect(runs.map(({ worker, attempt }) => `${worker.id} ${attempt}`)).to.deep.equal(Array(10).fill('w2 1'));
      expect(runs.at(-1)!.atMs - submittedMs).to.be.below(400);
    });
  }

  it('run elsewhere while it is paused, and on it again afterwards', async () => {
    const { cluster, workers, runs, runAll, advance } = await warmCluster(2);
    cluster.pause(workers[0]!);
    await advance(600);
    await runAll(4);
    cluster.resume(workers[0]!);
    await advance(100);
    await runAll(4);
    const ids = runs.map(({ worker }) => worker.id);
    expect(ids.slice(0, 4)).to.deep.equal(['w2', 'w2', 'w2', 'w2']);
    expect(ids.slice(4).sort()).to.deep.equal(['w1', 'w1', 'w2', 'w2']);
  });

  it('run on it if it is the only one, however slowly it responds', async () => {
    const { cluster, workers, runs, runAll, advance } = await warmCluster(1);
    cluster.process(workers[0]!).starve(0.02, 800);
    for (let round = 0; round < 5; round += 1) {
      await advance(700);
      expect(await runAll(2)).to.deep.equal(['succeeded', 'succeeded']);
    }
    expect(runs).to.have.length(10);
  });

  it('are shared equally with other quiet workers', async () => {
    const { workers, runs, runAll, advance } = await warmCluster(3, 3);
    await advance(1_000);
    await runAll(30);
    expect(workers.map((each) => runs.filter(({ worker }) => worker === each).length)).to.deep.equal([10, 10, 10]);
  });

  it('cost one more poll, unless it has just polled or reported', async () => {
    const { cluster, work, run, runs, advance } = await warmCluster(1);
    const pollsUntilStart = () =>
      countPolls(async () => {
        const count = runs.length;
        await run(work.once({ ms: 1_000 }));
        await cluster.until(() => runs.length > count);
        await advance(50);
      });
    // One poll follows the reply that contains the job.
    expect(await pollsUntilStart()).to.equal(1);
    await cluster.until(() => runs[0]!.hasEnded);
    // Its report is on the way.
    await advance(10);
    expect(await pollsUntilStart()).to.equal(1);
    await advance(600);
    expect(await pollsUntilStart()).to.equal(2);
  });

  it('cost that poll during the commit of their claim, and start only after it', async () => {
    const { cluster, directors, leader, work, run, runs, advance } = await warmCluster(1, 3);
    await advance(2_600);
    const followers = directors.filter((director) => director !== leader());
    for (const follower of followers) cluster.pause(follower);
    const submit = work.once({});
    expect(await countPolls(() => advance(100))).to.equal(1);
    expect(runs).to.have.length(0);
    for (const follower of followers) cluster.resume(follower);
    await run((await run(submit)).result());
    expect(runs).to.have.length(1);
  });

  it('are not renewed by a leader that is deposed while it holds the poll', async () => {
    const { directors, operator, leader, run, advance } = await warmCluster(1, 3);
    await advance(100);
    const outcomes: Promise<string>[] = [];
    const restore = around(JobBroker, 'handle', (_broker, proceed, { operation }: JobRequest) => {
      const reply = proceed() as Promise<unknown>;
      if (operation === 'take') outcomes.push(reply.then(String, ({ reason }) => reason));
      return reply;
    });
    await advance(2_600).finally(restore);
    await run(operator.admin.transferLeadership(directors.find((director) => director !== leader())!.id));
    expect(await run(outcomes.at(-1)!)).to.equal('NO_LEADER');
  });

  it('cost nothing while there are none', async () => {
    const { advance } = await warmCluster(1);
    expect(await countPolls(() => advance(21_000))).to.equal(10);
  });
});

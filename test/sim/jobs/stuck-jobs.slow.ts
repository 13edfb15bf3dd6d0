import { expect } from 'chai';
import type { Director } from '../../../src/index.js';
import { jobs } from '../../../src/jobs/index.js';
import { problemsOf } from '../../support/diagnose.js';
import { itemsOf, jobCluster, shared, Work } from './job-cluster.js';

describe('the problem of stuck jobs', () => {
  async function observed() {
    const sim = await jobCluster('stuck', 3, {}, 2 ** 20);
    const alive = new Set(sim.directors);
    const leader = () => [...alive].find((director) => director.group(0).leadership.isLeading);
    function problems() {
      const statuses = [...alive].map((director) => director.status());
      const answering = statuses.map((status) => ({ ok: true as const, address: status.address, status }));
      return problemsOf({ answering, silent: [] }, [], 0).filter(({ what }) => what.includes('job'));
    }
    function kill(director: Director): void {
      alive.delete(director);
      sim.kill(director);
    }
    /** Returns the problems at each moment until another leader has loaded the jobs. */
    async function changeLeader() {
      kill(leader()!);
      const seen = [problems()];
      while (leader()?.status().servesJobs !== true) {
        await sim.advance(1);
        seen.push(problems());
      }
      return seen;
    }
    async function restart(director: Director): Promise<void> {
      kill(director);
      const restarted = await sim.cluster.restarted(Number(director.id.slice(1)), 3);
      await sim.run(restarted.begin());
      alive.add(restarted);
      await sim.advance(5_000);
    }
    async function restartFollowers(): Promise<void> {
      for (const director of [...alive]) if (director !== leader()) await restart(director);
    }
    return { ...sim, problems, changeLeader, restartFollowers, wallMs: () => sim.cluster.clock.wallMs() };
  }

  it('survives a change of leader with its beginning, and the jobs never seem fine in between', async () => {
    const { work, start, run, advance, problems, changeLeader, wallMs } = await observed();
    start();
    await run(work.safe({}, { filter: 'model=big', delayMs: 60_000 }));
    const dueMs = wallMs() + 60_000;
    await advance(400_000);
    const [before] = problems();
    expect(before?.sinceMs).to.be.closeTo(dueMs, 1_100);
    const seen = await changeLeader();
    expect(seen[0]?.[0]?.what).to.include('jobs may be stuck');
    expect(seen.filter(({ length }) => length === 0)).to.deep.equal([]);
    expect(problems().map(({ what }) => what)).to.deep.equal([before?.what]);
    expect(problems()[0]?.sinceMs).to.be.closeTo(dueMs, 100);
  });

  for (const areRestarted of [false, true]) {
    const which = areRestarted ? 'a new leader that has restarted since' : 'a new leader';
    it(`begins when the last worker of an old backlog leaves, also for ${which}`, async () => {
      const { work, start, run, advance, problems, changeLeader, restartFollowers, wallMs } = await observed();
      const worker = start();
      await run(work.single.all(itemsOf(2, { ms: 3_600_000 })));
      await advance(400_000);
      const leftMs = Math.floor(wallMs());
      await run(worker.drain({ timeoutMs: 1_000 }));
      await advance(30_000);
      if (areRestarted) await restartFollowers();
      await changeLeader();
      expect(problems()).to.deep.equal([]);
      await advance(300_000);
      const sinceMs = problems()[0]?.sinceMs;
      expect(sinceMs).to.be.within(leftMs, areRestarted ? leftMs + 45_000 : leftMs + 100);
      expect((await run(work.single.list()))[1]?.waitReason).to.deep.equal({ kind: 'noWorker', sinceMs });
    });
  }
});

describe('the filter of a waiting job', () => {
  it('is shown only to its submitter and to administrators, even if the job is shared', async () => {
    const { cluster, client, operator, work, start, run, advance } = await jobCluster();
    start(1, [], shared(Work));
    await run(work.safe({}, { id: 'secret', filter: 'tenant=acme' }));
    await advance(2_000);
    const views = await run(
      Promise.all(
        [client, operator, cluster.client('other')].map(async (viewer) => {
          const method = jobs(viewer).method('work.safe');
          const { jobObstacles } = await viewer.status();
          const parts = [await method.get('secret').status(), await method.list(), await jobs(viewer).queues()];
          for (const part of parts) expect(JSON.stringify(part)).to.include('noMatch');
          return [...parts, jobObstacles].map((part) => JSON.stringify(part).includes('acme'));
        }),
      ),
    );
    expect(views).to.deep.equal([true, true, false].map((isShown) => Array(4).fill(isShown)));
  });

  it('is named for the 5 largest groups of a backlog, and the rest are counted together', async () => {
    const { client, work, start, run, advance } = await jobCluster();
    start();
    for (let size = 1; size <= 7; size += 1) await run(work.safe.all(itemsOf(size, {}), { filter: `size=${size}` }));
    await advance(1_000);
    const [queue] = await run(jobs(client).queues());
    const groups = queue?.backlog?.map(({ filter = 'others', jobs }) => `${filter}: ${jobs}`);
    expect(groups).to.deep.equal(['size=7: 7', 'size=6: 6', 'size=5: 5', 'size=4: 4', 'size=3: 3', 'others: 3']);
  });
});

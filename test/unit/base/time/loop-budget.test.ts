import { expect } from 'chai';
import { type Clock, loopBudget, WorkSlices } from '../../../../src/base/index.js';
import { ReadScheduler } from '../../../../src/metadata/store/read-scheduler.js';
import { GroupScheduler } from '../../../../src/raft/group/group-scheduler.js';
import { HttpScheduler } from '../../../../src/system/index.js';

const STEP_MS = 1 / 16;

/** An event loop whose time passes only by work. Timers and deferred callbacks run in the next iteration. */
class Loop implements Clock {
  private atMs = 0;
  private due: (() => void)[] = [];
  /** The time that each source of work has taken in the last iteration. */
  took: Record<string, number> = {};

  nowMs = () => this.atMs;
  wallMs = () => this.atMs;
  defer = (run: () => void) => void this.due.push(run);
  setTimer = (_delayMs: number, fire: () => void) => {
    this.defer(fire);
    return { cancel: () => undefined };
  };

  work(name: string): void {
    this.atMs += STEP_MS;
    this.took[name] = (this.took[name] ?? 0) + STEP_MS;
  }

  /** Returns the length of the last iteration. */
  async run(iterations: number): Promise<number> {
    let startMs = 0;
    for (let left = iterations; left > 0; left -= 1) {
      startMs = this.atMs;
      this.took = {};
      for (const run of this.due.splice(0)) {
        run();
        await new Promise((resolve) => process.nextTick(resolve));
      }
    }
    return this.atMs - startMs;
  }
}

describe('the event-loop budget', () => {
  const BACKLOG = 5_000;
  let loop: Loop;
  let isBusy: boolean;

  beforeEach(() => {
    loop = new Loop();
    isBusy = true;
  });

  function busyGroups(name = 'groups'): void {
    const scheduler = new GroupScheduler(loop, () => undefined);
    const run = (): void => {
      loop.work(name);
      if (isBusy) scheduler.add(run, false);
    };
    for (let at = 0; at < 200; at += 1) scheduler.add(run, false);
  }

  function busyClients(): void {
    const [reads, http] = [new ReadScheduler(loop), new HttpScheduler(loop)];
    for (let at = 0; at < BACKLOG; at += 1) void reads.run('user', Number.POSITIVE_INFINITY, () => loop.work('reads'));
    for (let at = 0; at < BACKLOG; at += 1) http.take(() => loop.work('http'));
  }

  async function snapshot(): Promise<void> {
    const slices = new WorkSlices(loop);
    for (;;) {
      loop.work('snapshot');
      if (slices.isOver) await slices.next();
    }
  }

  it('gives work that runs alone its full slice', async () => {
    busyGroups();
    expect(await loop.run(10)).to.equal(5);
    loop = new Loop();
    void snapshot();
    expect(await loop.run(10)).to.equal(10);
  });

  it('limits the sum of slices that would take 24 ms, and starves none', async () => {
    busyGroups();
    busyGroups('second director');
    busyClients();
    void snapshot();
    await loop.run(3);
    for (let left = 10; left > 0; left -= 1) {
      // Each source finishes its last step, and that of the reads takes 0.5 ms.
      expect(await loop.run(1)).to.be.closeTo(10, 0.5 + 4 * STEP_MS);
      expect(loop.took).to.have.keys('groups', 'second director', 'reads', 'http', 'snapshot');
      expect(loop.took.snapshot, 'the part of bulk').to.be.within(2.5, 3.25);
      expect(loop.took.groups! / loop.took.http!, 'in proportion to their full slices').to.be.closeTo(5 / 2, 0.3);
    }
  });

  it('lends to one class what the other leaves, and takes it back', async () => {
    busyGroups();
    void snapshot();
    await loop.run(10);
    expect(loop.took.groups).to.equal(5);
    expect(loop.took.snapshot).to.be.closeTo(5, 0.2);
    isBusy = false;
    expect(await loop.run(10)).to.equal(10);
    expect(loop.took).to.have.keys('snapshot');
  });

  it('does not shrink slices because of one slow step', async () => {
    const budget = loopBudget(loop, 'data');
    budget.spend('peerDatagrams', 500);
    await loop.run(1);
    expect(budget.sliceMs('raftGroups')).to.equal(5);
  });
});

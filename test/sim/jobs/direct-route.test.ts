import { expect } from 'chai';
import { DirectorCalls } from '../../../src/director/director-calls.js';
import type { Director } from '../../../src/index.js';
import type { MethodRef } from '../../../src/rpc/index.js';
import { registrationOf } from '../cluster/simulated-cluster.js';
import { around } from '../queue/mutants.js';
import { watching } from './watched-director.js';

/** A client and a worker that have run a job. Both receive the registry from a follower. */
async function atFollowers() {
  const setup = await watching('follower');
  const { directors, watched, work, lead, start, run, advance } = setup;
  const worker = start();
  await run(worker.ready(10_000));
  const { near } = registrationOf(worker).directors;
  await lead(directors.find((each) => each !== watched && each.address.port !== near.address.port)!);
  const runJob = async () => await (await work.safe({})).result();
  /** Runs a job, and waits until the polls that were made before it have ended. */
  const settle = () => run(runJob()).then(() => advance(2_500));
  await settle();
  return { ...setup, worker, runJob, settle };
}

/** How many requests for jobs the followers pass on during `work`. */
async function countForwarded(work: () => Promise<unknown>): Promise<number> {
  let count = 0;
  const restore = around(DirectorCalls, 'unary', (_calls, proceed, _to: unknown, { name }: MethodRef) => {
    if (name.startsWith('flotilla.jobs.')) count += 1;
    return proceed();
  });
  await work().finally(restore);
  return count;
}

describe('the submitters and workers of jobs', () => {
  it('call the leader directly once a follower has named it', async () => {
    const { settle } = await atFollowers();
    expect(await countForwarded(settle)).to.equal(0);
  });

  it('follow the leadership to another director', async () => {
    const { directors, lead, settle } = await atFollowers();
    for (const director of directors) {
      await lead(director);
      await settle();
      expect(await countForwarded(settle), director.id).to.equal(0);
    }
  });

  it('do not connect to a new leader while they are idle', async () => {
    const { directors, worker, leader, lead, advance } = await atFollowers();
    const known = [...registrationOf(worker).directors.all()];
    const isConnected = ({ address }: Director) =>
      known.some((to) => to.address.port === address.port && to.isConnected);
    await advance(15_000);
    await lead(directors.find((director) => !isConnected(director))!);
    await advance(10_000);
    expect(isConnected(leader()!)).to.equal(false);
  });

  it('lose no time at a leader that they cannot reach, and call it directly when they can again', async () => {
    const { cluster, client, worker, leader, runJob, settle, run, advance, durationMs } = await atFollowers();
    const addresses = [cluster.endpoint(client).address, worker.address];
    for (const address of addresses) cluster.network.cut(address, leader()!.address);
    expect(await run(durationMs(runJob()))).to.be.below(4_000);
    for (let second = 0; second < 20; second += 1) {
      expect(await run(durationMs(runJob()))).to.be.below(50);
      await advance(1_000);
    }
    for (const address of addresses) cluster.network.heal(address, leader()!.address);
    for (let round = 0; round < 5; round += 1) await settle();
    expect(await countForwarded(settle)).to.equal(0);
  });

  const FAULTS: Record<string, (setup: Awaited<ReturnType<typeof atFollowers>>, leader: Director) => void> = {
    dies: ({ kill }, leader) => kill(leader),
    'is paused': ({ cluster }, leader) => cluster.pause(leader),
    'is cut off from the other directors': ({ setLinks }, leader) => setLinks('cut', leader),
  };
  for (const [fault, inject] of Object.entries(FAULTS)) {
    it(`move their long polls within 4 s if the leader ${fault}`, async () => {
      const setup = await atFollowers();
      const { work, leader, run, advance, durationMs } = setup;
      const job = await run(work.safe({}, { delayMs: 1_000 }));
      const result = job.result();
      await advance(10);
      inject(setup, leader()!);
      expect(await run(durationMs(result))).to.be.below(4_000);
    });
  }
});

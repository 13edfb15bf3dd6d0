import { expect } from 'chai';
import { Prng } from '../../../src/base/index.js';
import { jobCluster } from './job-cluster.js';

/** Three directors with disks. The client receives the registry from the first one, which has the given role. */
async function start(role: 'leader' | 'follower') {
  const setup = await jobCluster('stalled log', 3, {}, 1 << 20);
  const { cluster, directors, operator, work, run, advance } = setup;
  const leader = directors[role === 'leader' ? 0 : 1]!;
  await run(work.safe({}));
  if (setup.leader() !== leader) await run(operator.admin.transferLeadership(leader.id));
  await advance(500);
  await run(work.safe({}));
  const followers = directors.filter((director) => director !== leader);
  const stallFollowers = (): void => {
    for (const follower of followers) cluster.diskOf(follower).isStalled = true;
  };
  return { ...setup, followers, stallFollowers };
}

describe('a submit that has reached a leader that cannot commit', () => {
  for (const role of ['leader', 'follower'] as const) {
    for (const bytes of [0, 400_000]) {
      it(`fails after 20 s through the ${role}, with an input of ${bytes} bytes`, async () => {
        const { cluster, work, stallFollowers } = await start(role);
        stallFollowers();
        const submit = work.safe({ data: new Prng('incompressible').bytes(bytes) }).catch((error) => error);
        expect(await cluster.run(submit, 22_000)).to.include({ reason: 'NO_LEADER', maybeExecuted: true });
      });
    }
  }

  it('fails after 20 s if the followers are gone', async () => {
    const { cluster, work, followers, kill } = await start('leader');
    for (const follower of followers) kill(follower);
    const submit = work.safe({}).catch((error) => error);
    expect(await cluster.run(submit, 22_000)).to.include({ reason: 'NO_LEADER', maybeExecuted: true });
  });

  it('does not keep a burst waiting behind it', async () => {
    const { cluster, work, stallFollowers } = await start('leader');
    stallFollowers();
    const submits = Array.from({ length: 2_000 }, () => work.safe({}).catch(({ reason }) => reason));
    expect(new Set(await cluster.run(Promise.all(submits), 62_000))).to.deep.equal(new Set(['NO_LEADER']));
  });
});

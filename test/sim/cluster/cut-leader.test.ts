import { expect } from 'chai';
import { jobs } from '../../../src/jobs/index.js';
import { Work } from '../jobs/job-cluster.js';
import { watching } from '../jobs/watched-director.js';

describe('a client whose path to the leader is cut', () => {
  for (const role of ['leader', 'follower'] as const) {
    it(`keeps its lock and writes through another director, if it was watching the ${role}`, async () => {
      const { cluster, client, leader, run, advance, durationMs } = await watching(role);
      const { address } = cluster.endpoint(client);
      const lock = await run(client.metadata.lock('ledger'));
      const watch = client.metadata.watch('key');
      await run(watch.ready());
      await advance(1_000);
      cluster.network.cut(address, leader()!.address);
      expect(await run(durationMs(client.metadata.put('key', 'first')))).to.be.below(2_000);
      expect(await run(durationMs(watch[Symbol.asyncIterator]().next()))).to.be.below(500);
      for (let second = 0; second < 20; second += 1) {
        await advance(1_000);
        expect(await run(durationMs(client.metadata.put('key', 'later')))).to.be.below(50);
      }
      expect(lock.lost.aborted).to.equal(false);
    });
  }

  it('calls the leader directly again when the path is restored', async () => {
    const { cluster, client, watched, leader, run, advance, durationMs } = await watching('relay');
    const { address } = cluster.endpoint(client);
    expect(await run(durationMs(client.metadata.put('key', 'first')))).to.be.below(50);
    cluster.network.heal(address, leader()!.address);
    for (let second = 0; second < 8; second += 1)
      await run(client.metadata.put('key', 'later')).then(() => advance(1_000));
    cluster.pause(watched);
    expect(await run(durationMs(client.metadata.put('key', 'last')))).to.be.below(50);
  });
});

describe('a director that dies', () => {
  for (const role of ['leader', 'follower'] as const) {
    it(`delays the changes of jobs by less than 2 s if it is the ${role}`, async () => {
      const { client, watched, work, kill, run, durationMs } = await watching(role);
      const [cancelled, retried] = await run(work.once.all([{ input: {} }, { input: {} }]));
      await run(retried!.cancel());
      kill(watched);
      const changes = [
        cancelled!.cancel(),
        retried!.retry(),
        jobs(client).service(Work).safe.configure({ paused: true }),
      ];
      for (const ms of await run(Promise.all(changes.map(durationMs)))) expect(ms).to.be.below(2_000);
    });
  }
});

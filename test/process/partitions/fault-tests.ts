import { setTimeout as sleep } from 'node:timers/promises';
import { expect } from 'chai';
import { Deployment, type Protocol } from './deployment.js';
import { Documents, Load } from './load.js';

export function describeFaults(protocol: Protocol): void {
  describe(`a partitioned service with a faulty worker, over ${protocol}`, () => {
    let deployment: Deployment;

    before(async () => {
      deployment = new Deployment(protocol);
      await deployment.start();
    });

    after(() => deployment.stop());

    it('does not start a worker with another count, and names the cause', async () => {
      const worker = deployment.spawnWorker('other', { TALLY_COUNT: '7' });
      const ready = worker.sees(/^flotilla: ready/m).then(
        () => expect.fail(`the worker has started:\n${worker.stderr}`),
        () => worker.ended,
      );
      const { code, stderr } = await ready;
      expect(code).to.equal(1);
      expect(stderr).to.match(/^flotilla: .*tally has 6 partitions in the cluster, but 7 in this worker/m);
      await deployment.balanced();
    });

    it('gives complete answers again after a SIGKILL, with all acknowledged writes', async () => {
      const documents = new Documents(deployment.client, 'kill');
      const load = new Load(3, () => documents.put());
      await load.during(async () => {
        const killedAtMs = performance.now();
        await deployment.killWorker('w1');
        const timesMs = await answerTimes(() => documents.query());
        const [first, last] = [Math.min(...timesMs), Math.max(...timesMs)].map((ms) => Math.round(ms - killedAtMs));
        console.log(`${protocol}: first complete answer ${first} ms after the SIGKILL, last waiting query ${last} ms`);
      });
      expect(load.failures).to.deep.equal([]);
      await documents.expectAllFound();
    });
  });
}

/** Starts a query every 100 ms until one is answered, and returns when each was answered. All must succeed. */
async function answerTimes(query: () => Promise<void>): Promise<number[]> {
  const answers: Promise<number>[] = [];
  do {
    answers.push(query().then(() => performance.now()));
  } while ((await Promise.race([...answers, sleep(100)])) === undefined);
  return await Promise.all(answers);
}

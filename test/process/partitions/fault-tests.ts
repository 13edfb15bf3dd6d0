import { expect } from 'chai';
import { Search } from '../../../examples/search/service.js';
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

    it('names the missing partitions after a SIGKILL, and then has all acknowledged writes again', async () => {
      const front = deployment.client.service(Search);
      const documents = new Documents(deployment.client, 'kill');
      const owners = await deployment.indexOwners();
      const lost = [...owners.keys()].filter((partition) => owners[partition] === 'w1');
      const load = new Load(3, () => documents.put());
      await load.during(async () => {
        const killedAtMs = performance.now();
        await deployment.killWorker('w1');
        const partial = front.query({ text: 'kill', limit: 1 }, { timeoutMs: 2_000, worker: 'w2' });
        const complete = documents.query().then(() => performance.now() - killedAtMs);
        const [{ missing }, elapsedMs] = await Promise.all([partial, complete]);
        expect(missing.map(({ partition }) => partition)).to.include.members(lost);
        console.log(`over ${protocol}, an answer was complete ${Math.round(elapsedMs)} ms after the SIGKILL`);
      });
      expect(load.failures).to.deep.equal([]);
      await documents.expectAllFound();
    });
  });
}

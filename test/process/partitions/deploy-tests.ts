import { expect } from 'chai';
import { Deployment, type Protocol } from './deployment.js';
import { Documents, Load } from './load.js';

/** Orderly changes of the search example's workers. Each test begins and ends with two of them. */
export function describeDeploys(protocol: Protocol): void {
  describe(`a partitioned service under steady queries and writes, over ${protocol}`, () => {
    let deployment: Deployment;

    before(async () => {
      deployment = new Deployment(protocol);
      await deployment.start();
    });

    after(() => deployment.stop());

    async function expectUnnoticed(word: string, change: () => Promise<void>): Promise<void> {
      const documents = new Documents(deployment.client, word);
      const load = new Load(6, (caller) => (caller % 2 === 0 ? documents.put() : documents.query()));
      await load.during(async () => {
        await change();
        await deployment.balanced();
      });
      expect(load.failures).to.deep.equal([]);
      await documents.expectAllFound();
    }

    it('fails no call, omits no partition and loses no write in a scale-out and a scale-in', async () => {
      await expectUnnoticed('scale', async () => {
        await deployment.addWorker();
        await deployment.balanced();
        await deployment.drainWorker('w1');
      });
    });

    it('fails no call, omits no partition and loses no write in a rolling deploy', async () => {
      await expectUnnoticed('deploy', async () => {
        for (const id of [...deployment.workers.keys()]) {
          await deployment.addWorker();
          await deployment.drainWorker(id);
        }
      });
    });
  });
}

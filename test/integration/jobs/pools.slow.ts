import { expect } from 'chai';
import { Cluster, silentLogger } from '../../../src/index.js';
import { jobs } from '../../../src/jobs/index.js';
import { inProcesses, inThreads } from '../../../src/worker/index.js';
import { Book, book } from './pooled-handlers.js';

const HANDLERS = new URL('./pooled-handlers.js', import.meta.url);

describe('jobs', () => {
  for (const [where, service, protocol] of [
    ['the main thread', book, 'quic'],
    ['a pool of one thread', inThreads(Book, HANDLERS, { threads: 1 }), 'quic'],
    ['a pool of one process', inProcesses(Book, HANDLERS, { processes: 1 }), 'tcp'],
  ] as const) {
    it(`in ${where} wait for their children over ${protocol}, also under earlier names`, async () => {
      await using cluster = await Cluster.local({
        workers: 0,
        services: [],
        logger: silentLogger,
        transport: { protocol },
      });
      await cluster.addWorker({ services: [service] });
      const client = await cluster.client();
      const { build, cover } = jobs(client).service(Book);
      const parents = await build.all([{ input: 3 }, { input: 2 }]);
      expect(await Promise.all(parents.map((job) => job.result()))).to.deep.equal([
        [1, 2, 3],
        [1, 2],
      ]);
      expect(await (await jobs(client).method('press.make')(2)).result()).to.deep.equal([1, 2]);
      expect(await (await cover(undefined)).result()).to.equal(1);
    });

    it(`in ${where} match their children by id with matchBy, and need an id for one that is not idempotent`, async () => {
      await using cluster = await Cluster.local({ workers: 0, services: [], logger: silentLogger });
      await cluster.addWorker({ services: [service] });
      const { reprint, copies } = jobs(await cluster.client()).service(Book);
      for (const page of [1, 2]) expect(await (await reprint(page)).result()).to.equal(2);
      expect(await (await copies(undefined)).result()).to.match(/^a child of book.cover needs an id/);
    });
  }
});

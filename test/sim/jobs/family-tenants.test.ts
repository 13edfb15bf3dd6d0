import { expect } from 'chai';
import { childrenOf } from '../../../src/jobs/index.js';
import { rejects } from '../../support/rejects.js';
import { bookCluster } from './book-cluster.js';
import { itemsOf, outcomesOf } from './job-cluster.js';

describe('the families of two tenants', () => {
  const SECRET = { parts: [{ parts: [{ text: 'salaries' }, { ms: 1e9 }] }] };

  it('belong to the submitter of their root, also after it is gone', async () => {
    const { run, advance, tenant, changeLeader } = await bookCluster(3);
    const acme = await tenant('acme', ['call:*']);
    const others = [await tenant('shop', ['call:*']), await tenant('printer', ['call:books.render'])];
    async function expectProtected() {
      for (const { render } of others) {
        await rejects(run(render.get('a/0/0').result()), /belongs to another submitter/);
        await rejects(run(childrenOf(render.get('a/0/0'))), /belongs to another submitter/);
        expect(await run(render.list())).to.deep.equal([]);
        for (const action of ['status', 'cancel', 'remove'] as const) {
          for (const id of ['a/0/0', 'a/0/1'])
            await rejects(run<unknown>(render.get(id)[action]()), /belongs to another submitter/);
        }
      }
      expect(await run(acme.render.get('a/0/0').result())).to.equal('salaries');
    }
    const job = await run(acme.build(SECRET, { id: 'a' }));
    await advance(2_000);
    await expectProtected();
    await run(job.cancel());
    await run(acme.render.get('a/0/1').retry());
    await run(job.remove());
    await run(acme.render.get('a/0').remove());
    await changeLeader();
    await expectProtected();
  });

  it('share no child, even with the same input', async () => {
    const { run, tenant, books, build } = await bookCluster();
    const book = { parts: [{ id: 'x', text: 'salaries' }] };
    expect(await build('a', book, await tenant('acme', ['call:*']))).to.equal('salaries');
    expect(await build('b', book)).to.equal('JOB_ID_CONFLICT');
    for (const matchBy of ['input', 'id'] as const)
      await rejects(run(books.render(book.parts[0]!, { id: 'x', matchBy })), /belongs to another submitter/);
  });

  it('finish on another worker, which lacks the permissions of the root', async () => {
    const { run, advance, tenant, kill, worker, startWorker } = await bookCluster();
    const acme = await tenant('acme', ['call:*', 'publish']);
    const job = await run(acme.build({ permission: 'publish', parts: [{ text: 'salaries' }], ms: 5_000 }));
    await advance(2_000);
    kill(worker);
    startWorker();
    expect(await run(job.result())).to.equal('salaries');
  });

  it("show a child's result to the root's client, but not its input, which may have the handler's secrets", async () => {
    const { run, advance, books } = await bookCluster();
    await run(books.build(SECRET, { id: 'a' }));
    await advance(2_000);
    expect(await run(books.render.get('a/0/0').result())).to.equal('salaries');
    await rejects(run(books.render.get('a/0/1').input()), /only worker:w1 and administrators/);
  });

  it('use the quota of their own submitter, whose full backlog still has space for children', async () => {
    const { books, work, build, run, tenant, advance } = await bookCluster(1, { metadata: { jobBytesMax: 2 ** 20 } });
    const waiting = await run(books.build({ parts: [{ text: 'x'.repeat(20_000) }] }, { delayMs: '20s' }));
    await run(outcomesOf(await run(work.safe.all(itemsOf(1, { children: Array(8).fill({ resultBytes: 100_000 }) })))));
    await advance(1_000);
    await rejects(run(books.build({})), /the jobs of client:c1 would exceed/);
    expect(await build('b', { parts: [{ text: 'small' }] }, await tenant('shop', ['call:*']))).to.equal('small');
    expect(await run(waiting.result())).to.have.length(20_000);
  });
});

import { expect } from 'chai';
import { childrenOf } from '../../../src/jobs/index.js';
import { rejects } from '../../support/rejects.js';
import { bookCluster } from './book-cluster.js';
import { itemsOf, outcomesOf } from './job-cluster.js';

describe('the families of two tenants', () => {
  const SECRET = { permission: 'publish', parts: [{ parts: [{ text: 'salaries' }, { ms: 1e9 }] }] };

  it('have the protection of their root, also after it is gone', async () => {
    const { run, advance, tenant, changeLeader } = await bookCluster(3);
    const acme = await tenant('acme', ['call:*', 'publish']);
    const others = [await tenant('shop', ['call:*']), await tenant('printer', ['call:books.render', 'publish'])];
    async function expectProtected() {
      for (const { render } of others) {
        await rejects(run(render.get('a/0/0').result()), /publish|books.build/);
        await rejects(run(childrenOf(render.get('a/0/0'))), /publish|books.build/);
        for (const action of ['status', 'cancel', 'remove'] as const) {
          for (const id of ['a/0/0', 'a/0/1'])
            await rejects(run<unknown>(render.get(id)[action]()), /publish|books.build/);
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

  it('keep their protection when a parent of the other tenant shares their root', async () => {
    const { run, tenant, books, build } = await bookCluster();
    const acme = await tenant('acme', ['call:*', 'publish']);
    const part = { id: 'x', permission: 'publish', parts: [{ text: 'salaries' }] };
    await run(acme.render(part, { id: 'x', delayMs: 5_000 }));
    expect(await build('a', { parts: [part] })).to.equal('FORBIDDEN');
    await rejects(run(books.render.get('x/0').result()), /publish/);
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

  it('let a client read a child only if it has submitted the same input', async () => {
    const { run, advance, tenant, books } = await bookCluster();
    await run((await tenant('acme', ['call:*', 'publish'])).build(SECRET, { id: 'a' }));
    await advance(2_000);
    await rejects(run((await run(books.render({}, { id: 'a/0/0', matchBy: 'id' }))).result()), /publish/);
    const job = await run(books.render({ text: 'salaries' }, { id: 'a/0/0' }));
    expect(await run(job.result())).to.equal('salaries');
    await rejects(run(job.remove()), /publish/);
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

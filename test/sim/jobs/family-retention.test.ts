import { expect } from 'chai';
import { jobs } from '../../../src/jobs/index.js';
import { bookCluster } from './book-cluster.js';
import { Work } from './job-cluster.js';

describe('the retention of children', () => {
  for (const settings of [{ keepCount: 0 }, { keepMs: 30_000 }]) {
    it(`exceeds ${Object.keys(settings)} until each parent has succeeded or is gone`, async () => {
      const { client, books, build, run, advance, failing, started, changeLeader } = await bookCluster(3);
      const book = { parts: [{ id: 'x', text: 'once', method: 'print' as const }] };
      await run(books.print.configure(settings));
      failing.add('a').add('b');
      for (const id of 'ab') await build(id, book);
      await run(books.build.get('a').remove());
      await advance(31_000);
      await changeLeader();
      failing.clear();
      await run(books.build.get('b').retry());
      expect(await build('b', book)).to.equal('once');
      expect(started).to.deep.equal(['a', 'x', 'b', 'b']);
      await advance(1_000);
      expect((await run(jobs(client).queues())).find(({ method }) => method === 'books.print')?.bytes).to.equal(0);
    });
  }

  it('begins anew with the removal of a failed parent, only for those that are not idempotent', async () => {
    const { books, build, run, advance, failing, started, changeLeader } = await bookCluster(3);
    const parts = [{ method: 'render' }, { method: 'print' }, { method: 'print' }] as const;
    for (const method of [books.render, books.print]) await run(method.configure({ keepMs: '30s' }));
    failing.add('a');
    await build('a', { parts });
    await advance(31_000);
    await run(books.build.get('a').remove());
    await changeLeader();
    await build('a', { parts: parts.slice(0, 2) });
    expect(started.slice(4)).to.deep.equal(['a', 'a/0']);
    await advance(26_000);
    expect((await run(books.print.list())).map(({ id }) => id)).to.deep.equal(['a/1']);
  });

  for (const removed of ['a', 'a/0']) {
    it(`covers a grandchild that is not idempotent, and begins anew with the removal of ${removed}`, async () => {
      const { books, build, run, advance, failing, started, changeLeader } = await bookCluster(3);
      const parts = [{ method: 'print' }, { method: 'print' }, { method: 'render' }] as const;
      const kept = async () =>
        [...(await run(books.print.list())), ...(await run(books.render.list()))].map(({ id }) => id);
      for (const method of [books.render, books.print]) await run(method.configure({ keepMs: '30s' }));
      failing.add('a');
      await build('a', { parts: [{ parts }] });
      await advance(31_000);
      expect(await kept()).to.deep.equal(['a/0/0', 'a/0/1', 'a/0']);
      await run(books[removed === 'a' ? 'build' : 'render'].get(removed).remove());
      await advance(1_000);
      if (removed === 'a') await changeLeader();
      await build('b', { parts: [{ id: 'a/0', parts: parts.slice(0, 1) }] });
      expect(started.slice(5)).to.deep.equal(['b', 'a/0']);
      await advance(31_000);
      expect(await kept()).to.deep.equal([]);
    });
  }

  it('ends for a grandchild that a removal has cut off from its failed root', async () => {
    const { books, build, run, advance, failing } = await bookCluster();
    await run(books.print.configure({ keepMs: '30s' }));
    failing.add('a');
    await build('a', { parts: [{ parts: [{ parts: [{ method: 'print' }] }] }] });
    await advance(31_000);
    await run(books.render.get('a/0/0').remove());
    await advance(31_000);
    expect(await run(books.print.list())).to.deep.equal([]);
  });

  it('ends for a grandchild when its root succeeds', async () => {
    const { books, build, run, advance } = await bookCluster();
    await run(books.print.configure({ keepMs: '30s' }));
    await build('a', { ms: 40_000, parts: [{ parts: [{ method: 'print' }] }] });
    await advance(1_000);
    expect(await run(books.print.list())).to.deep.equal([]);
  });

  it('does not give a new parent the expired result of an idempotent child', async () => {
    const { books, build, run, advance, failing, started } = await bookCluster();
    const text = 'rates'.repeat(200);
    await run(books.render.configure({ keepMs: '30s' }));
    failing.add('a');
    await build('a', { parts: [{ id: 'x', text }] });
    await advance(31_000);
    for (const id of 'bc') expect(await build(id, { parts: [{ id: 'x', text }] })).to.equal(text);
    expect(started).to.deep.equal(['a', 'x', 'b', 'x', 'c']);
  });

  it('lets a parent go through more idempotent results than the quota holds', async () => {
    const { work, run } = await bookCluster(1, { metadata: { jobBytesMax: 2 ** 20 } });
    await run(work.single.configure({ keepMs: '30s' }));
    const job = await run(work.safe({ children: Array(50).fill({ resultBytes: 60_000 }), childMethod: 'work.single' }));
    expect(await run(job.result())).to.equal('0');
  });

  it('keeps a result in a full quota until the parent has read it, whoever else does', async () => {
    const { operator, run, advance, runs, work } = await bookCluster(1, { metadata: { jobBytesMax: 2 ** 20 } });
    await run(work.single.configure({ keepMs: '30s' }));
    await run(work.safe({ ms: 1e9 }));
    await run(work.once({ data: new Uint8Array(200_000) }, { delayMs: '1d' }));
    await advance(2_000);
    const input = { resultBytes: 500_000 };
    const child = await run(work.single(input, { id: 'x', parent: runs[0]!.context }));
    await run((await run(jobs(operator).service(Work).single(input, { id: 'x', matchBy: 'id' }))).result());
    await advance(31_000);
    expect(await run(work.single.list())).to.have.length(1);
    await run(child.result());
  });

  it('ends for a job that has submitted itself', async () => {
    const { run, advance, runs, work } = await bookCluster();
    await run(work.safe.configure({ keepCount: 0 }));
    const job = await run(work.safe({ ms: 1e9 }, { id: 'a' }));
    await advance(2_000);
    await run(work.safe({ ms: 1e9 }, { id: 'a', parent: runs[0]!.context }));
    await run(job.cancel());
    await advance(31_000);
    expect(await run(job.status())).to.equal(undefined);
  });
});

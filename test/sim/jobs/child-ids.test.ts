import { expect } from 'chai';
import { type CallContext, defineService, implement, unary } from '../../../src/index.js';
import { childrenOf, jobs } from '../../../src/jobs/index.js';
import { rejects } from '../../support/rejects.js';
import { Books, bookCluster } from './book-cluster.js';
import { jobCluster, outcomesOf } from './job-cluster.js';

describe('a child whose id exists', () => {
  it('is replaced at each level after its root was removed, but only if its input differs', async () => {
    const { books, build, run, started, changeLeader } = await bookCluster(3);
    const book = (text: string) => ({ parts: [{ parts: [{ text }, { text: '!', method: 'print' as const }] }] });
    expect(await build('a', book('draft'))).to.equal('draft!');
    await run(books.build.get('a').remove());
    await changeLeader();
    expect(await build('a', book('final'))).to.equal('final!');
    await run(books.build.get('a').remove());
    expect(await build('a', book('x'.repeat(600)))).to.equal(`${'x'.repeat(600)}!`);
    expect(started.filter((id) => id === 'a/0/1')).to.have.length(1);
  });

  it("is replaced after its parent's method was renamed", async () => {
    const { cluster, client, books, build, run } = await bookCluster();
    await build('a', { parts: [{ text: 'draft' }] });
    await run(books.build.get('a').remove());
    const Press = defineService('press', { make: unary<string, string>({ earlierNames: ['books.build'] }) });
    const make = async (text: string, parent: CallContext) =>
      (await jobs(parent.client).service(Books).render({ text }, { id: 'a/0', parent })).result();
    cluster.worker('renamed', [implement(Press, { make })]);
    const job = await run(jobs(client).service(Press).make('final', { id: 'a' }));
    expect(await run(job.result())).to.equal('final');
  });

  it('is replaced after its root was removed, although its own child still runs for another family', async () => {
    const { books, build, run, advance, started } = await bookCluster();
    const cover = { id: 'cover', text: '!', ms: 10_000 };
    const book = (text: string) => ({ parts: [{ text, parts: [cover] }] });
    const draft = await run(books.build(book('draft'), { id: 'a' }));
    await advance(1_000);
    const other = await run(books.build({ parts: [cover] }, { id: 'b' }));
    await advance(1_000);
    await run(draft.remove());
    expect([await build('a', book('final')), await run(other.result())]).to.deep.equal(['final!', '!']);
    expect(started.filter((id) => id === 'cover')).to.have.length(1);
  });

  it('is not replaced by a submitter that may not remove it', async () => {
    const { work, run, advance, runs, tenant } = await bookCluster();
    const acme = await tenant('acme', ['call:*', 'publish']);
    async function startParent() {
      await run(work.safe.get('a').remove());
      await run(work.safe({ ms: 1e9 }, { id: 'a' }));
      await advance(2_000);
      return { id: 'x', parent: runs.at(-1)!.context };
    }
    await run((await run(acme.render({ text: 'first', permission: 'publish' }, await startParent()))).result());
    const options = await startParent();
    const shop = await tenant('shop', ['call:*']);
    await rejects(run(shop.render({ text: 'second' }, options)), /belongs to another submitter/);
    expect(await run(acme.render({ text: 'second' }, options))).to.include({ isDuplicate: false });
  });

  it('is not replaced while another parent needs it', async () => {
    const { books, build, run, failing } = await bookCluster();
    failing.add('b');
    for (const id of 'ab') await build(id, { parts: [{ id: 'x', text: 'old' }] });
    await run(books.build.get('a').remove());
    expect(await build('a', { parts: [{ id: 'x', text: 'new' }] })).to.equal('JOB_ID_CONFLICT');
  });

  for (const ms of [0, 60_000]) {
    it(`conflicts with another input of a ${ms === 0 ? 'succeeded' : 'running'} job, whoever has submitted it`, async () => {
      const { books, build, run, advance } = await bookCluster();
      await run(books.render({ text: 'planted', ms }, { id: 'a/0' }));
      await run(books.build({ parts: [{ id: 'b/0', text: 'foreign', ms }] }));
      await advance(2_000);
      for (const id of 'ab') expect(await build(id, { parts: [{ text: 'own' }] })).to.equal('JOB_ID_CONFLICT');
    });

    it(`shares the same input of a ${ms === 0 ? 'succeeded' : 'running'} job, in any order of its keys`, async () => {
      const { books, build, run, advance, started } = await bookCluster();
      await run(books.build({ parts: [{ text: 'cover', id: 'x', ms }] }, { id: 'a' }));
      await advance(2_000);
      expect(await build('b', { parts: [{ ms, id: 'x', text: 'cover' }] })).to.equal('cover');
      expect(started).to.deep.equal(['a', 'x', 'b']);
    });
  }

  for (const end of ['was removed', 'has expired']) {
    it(`is not repeated after its parent ${end}, if it is not idempotent`, async () => {
      const { books, build, run, advance, started } = await bookCluster();
      const book = (text: string) => ({ parts: [{ text, method: 'print' as const }] });
      await run(books.build.configure({ keepCount: 0 }));
      await build('a', book('first'));
      await (end === 'was removed' ? run(books.build.get('a').remove()) : advance(31_000));
      expect(await build('a', book('second'))).to.equal('JOB_ID_CONFLICT');
      expect(started).to.deep.equal(['a', 'a/0', 'a']);
      for (const job of [books.build.get('a'), books.print.get('a/0')]) await run(job.remove());
      expect(await build('a', book('second'))).to.equal('second');
    });
  }

  for (const [reason, ms] of [
    ['JOB_CANCELLED', 5_000],
    ['APPLICATION', 0],
  ] as const) {
    it(`that is not idempotent starts again after ${reason} for a retry, but not for a new submission`, async () => {
      const { books, build, run, advance, started, failing } = await bookCluster();
      const book = { parts: [{ text: 'paid', method: 'print' as const, ms }] };
      failing.add('a/0');
      const first = await run(books.build(book, { id: 'a' }));
      await advance(2_000);
      await run(first.remove());
      failing.clear();
      expect(await build('a', book)).to.equal(reason);
      expect(started).to.deep.equal(['a', 'a/0', 'a']);
      await run(books.build.get('a').retry());
      expect(await build('a', book)).to.equal('paid');
    });
  }

  it('is replaced after a correction of only its headers or the order of its keys', async () => {
    const { work, run, advance, runs } = await bookCluster();
    async function isReused(input: object, lang: string) {
      const parent = await run(work.safe({ ms: 1e9 }, { id: 'a' }));
      await advance(2_000);
      const child = await run(work.safe(input, { id: 'x', headers: { lang }, parent: runs.at(-1)!.context }));
      await run(child.result().then(() => parent.remove()));
      return child.isDuplicate;
    }
    await isReused({ a: 1, b: 1 }, 'en');
    expect(await isReused({ b: 1, a: 1 }, 'en')).to.equal(false);
    expect(await isReused({ b: 1, a: 1 }, 'de')).to.equal(false);
    expect(await isReused({ b: 1, a: 1 }, 'de')).to.equal(true);
  });

  it('is not reused if a propagated header differs, because the result may depend on it', async () => {
    const { work, run, advance, runs, start } = await jobCluster('jobs', 1, { rpc: { propagateHeaders: ['request'] } });
    start();
    async function isReused(ofParent: Record<string, string>, headers?: Record<string, string>) {
      const parent = await run(work.safe({ ms: 1e9 }, { id: 'a', headers: ofParent }));
      await advance(2_000);
      const child = await run(work.safe({}, { id: 'x', headers, parent: runs.at(-1)!.context }));
      await run(child.result().then(() => parent.remove()));
      return child.isDuplicate;
    }
    await isReused({ request: '1' });
    expect(await isReused({ request: '1' })).to.equal(true);
    expect(await isReused({ request: '2' })).to.equal(false);
    expect(await isReused({ request: '3' }, { request: '4' })).to.equal(false);
    expect(runs.filter(({ id }) => id === 'x').map(({ context }) => context.headers.request)).to.deep.equal([
      '1',
      '2',
      '4',
    ]);
  });

  it('starts again when a parent that shares it is retried', async () => {
    const { books, build, run, failing } = await bookCluster();
    const book = { parts: [{ id: 'x', text: 'cover' }], ms: 1_000 };
    failing.add('x');
    for (const id of 'ab') await build(id, book);
    failing.clear();
    await run(books.build.get('b').retry());
    expect(await build('b', book)).to.equal('cover');
  });

  it('conflicts with another input that a later attempt of its own parent computes', async () => {
    const { build, started } = await bookCluster();
    expect(await build('a', { parts: [{}], isUnstable: true })).to.equal('JOB_ID_CONFLICT');
    expect(started).to.deep.equal(['a', 'a/0', 'a']);
  });

  it('is unknown to its parent after another job has taken its id', async () => {
    const { books, run, advance } = await bookCluster();
    const job = await run(books.build({ parts: [{ text: 'own' }], ms: 5_000 }, { id: 'a' }));
    await advance(2_000);
    await run(books.render.get('a/0').remove());
    await run(books.render({ text: 'planted' }, { id: 'a/0' }));
    expect(await run(outcomesOf([job]))).to.deep.equal(['JOB_UNKNOWN']);
  });

  it('is cancelled with the last of the parents that share it', async () => {
    const { books, run, advance, changeLeader } = await bookCluster(3);
    const stateOfChild = async () => (await run(books.render.get('x').status()))?.state;
    await run(books.build.all([...'ab'].map((id) => ({ id, input: { parts: [{ id: 'x', ms: 1e9 }] } }))));
    await advance(2_000);
    await run(books.build.get('a').cancel());
    await changeLeader();
    expect(await stateOfChild()).to.equal('running');
    await run(books.build.get('b').cancel());
    expect(await stateOfChild()).to.equal('cancelled');
  });
});

describe('investigating a family', () => {
  it('lists the children of all methods in pages', async () => {
    const { books, build, run, failing } = await bookCluster();
    failing.add('a/2');
    await build('a', { parts: [{ parts: [{}] }, { method: 'print' }, { ms: 1_000 }] });
    const job = books.build.get('a');
    const first = await run(childrenOf(job, { limit: 2 }));
    const pages = [
      first,
      await run(childrenOf(job, { after: first.at(-1) })),
      await run(childrenOf(job, { state: 'failed' })),
    ];
    expect(pages.map((page) => page.map(({ id }) => id))).to.deep.equal([['a/1', 'a/0'], ['a/2'], ['a/2']]);
    await rejects(run(childrenOf(job, { limit: 0 })), /limit must be/);
    await rejects(run(childrenOf(books.build.get('b'))), /has no job "b"/);
  });

  it('names the child that has failed each parent, and none for its own error', async () => {
    const { books, build, run, failing } = await bookCluster();
    failing.add('a/1/0').add('c');
    await build('a', { parts: [{}, { parts: [{}] }] });
    await build('b', { parts: [{}, { method: 'strict' }] });
    await build('c', { parts: [{}] });
    const all = [...(await run(books.build.list())), await run(books.render.get('a/1').status())];
    expect(all.map((job) => job?.error?.child?.id)).to.deep.equal(['a/1', 'b/1', undefined, 'a/1/0']);
    expect(
      await run(
        books.build
          .get('a')
          .result()
          .catch(({ stack }) => stack),
      ),
    ).to.include('at job books.render "a/1"');
  });

  it('tells only the submitter why an input in a list was rejected', async () => {
    const { books, admin, run, advance } = await bookCluster();
    await run(books.strict({ text: 'secret' as 'valid' }));
    await advance(2_000);
    expect((await run(books.strict.list()))[0]?.error?.message).to.include('secret');
    expect((await run(admin.strict.list()))[0]?.error?.message).to.include('the reason is omitted');
  });
});

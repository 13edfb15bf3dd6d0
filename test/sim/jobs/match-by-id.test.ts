import { expect } from 'chai';
import { jobs } from '../../../src/jobs/index.js';
import { rejects } from '../../support/rejects.js';
import { Books, bookCluster } from './book-cluster.js';

describe('a child whose id alone names the work', () => {
  const byId = () => bookCluster(1, { matchBy: 'id' });
  const printed = (text: string) => ({ parts: [{ id: 'x', text, method: 'print' as const }] });

  /** Has the succeeded job `x`, and the context of a parent that is running. */
  async function withParent(sim: Awaited<ReturnType<typeof bookCluster>>) {
    const { work, run, advance, runs } = sim;
    await run(work.safe({ ms: 1e9 }));
    await advance(2_000);
    const result = await run((await run(work.once({ ms: 1 }, { id: 'x' }))).result());
    const parent = runs[0]!.context;
    return { ...sim, result, parent, once: jobs(parent.client).method('work.once') };
  }

  it('is the existing job with matchBy, which the conflict names', async () => {
    const { run, result, parent, once } = await withParent(await bookCluster());
    await rejects(run(once({ ms: 2 }, { id: 'x', parent })), /matchBy: 'id'/);
    const child = await run(once({ ms: 2 }, { id: 'x', parent, matchBy: 'id' }));
    expect([child.isDuplicate, await run(child.result()), await run(once.get('x').result())]).to.deep.equal([
      true,
      result,
      result,
    ]);
    await rejects(run(once({}, { parent, matchBy: 'name' as never })), /matchBy.*input.*id/);
  });

  it('runs once for a corrected parent and for another parent, without a warning', async () => {
    const { books, build, run, started, warnings } = await byId();
    expect(await build('a', printed('first'))).to.equal('first');
    await run(books.build.get('a').remove());
    expect([await build('a', printed('second')), await build('b', printed('third'))]).to.deep.equal(['first', 'first']);
    expect(started).to.deep.equal(['a', 'x', 'a', 'b']);
    expect(warnings.filter((line) => line.includes('child'))).to.deep.equal([]);
  });

  it('is not taken from a failed parent that keeps it beyond its expiry', async () => {
    const { books, build, run, advance, failing } = await byId();
    await run(books.render.configure({ keepMs: 30_000 }));
    failing.add('a');
    await build('a', { parts: [{ id: 'x', text: 'first' }] });
    await advance(40_000);
    expect(await build('b', { parts: [{ id: 'x', text: 'second' }] })).to.equal('first');
  });

  it('keeps its first input when its own parent computes another', async () => {
    const { build } = await byId();
    expect(await build('a', { parts: [{}, {}], isUnstable: true })).to.equal('11');
  });

  describe('and that another client has submitted', () => {
    const SECRET = { permission: 'publish', ...printed('salaries') };

    it('is shared only with clients that may read its root', async () => {
      const { build, tenant } = await byId();
      await build('a', SECRET, await tenant('acme', ['call:*', 'publish']));
      expect(await build('b', printed('guess'))).to.equal('JOB_ID_CONFLICT');
      expect(await build('c', printed('guess'), await tenant('auditor', ['call:*', 'publish']))).to.equal('salaries');
    });

    it('is not shared with a client that may not call its method', async () => {
      const { books, build, run, tenant } = await byId();
      await run(books.print({ text: 'salaries' }, { id: 'x' }));
      expect(await build('a', printed('guess'), await tenant('shop', ['call:books.build']))).to.equal(
        'JOB_ID_CONFLICT',
      );
    });

    it('is shared before its end only with a client that has all permissions of its submitter', async () => {
      const { build, run, tenant, operator } = await byId();
      await run(operator.admin.setAccess('worker:*', ['call:*', 'publish']));
      const acme = await tenant('acme', ['call:books.*', 'publish']);
      const twin = await tenant('twin', ['call:*', 'publish']);
      await run(acme.print({ text: 'salaries', permission: 'publish' }, { id: 'x', delayMs: 10_000 }));
      expect(await build('a', printed('guess'))).to.equal('JOB_ID_CONFLICT');
      expect(await build('b', printed('guess'), twin)).to.equal('salaries');
    });

    it('is shared after the end of its root with a client that has fewer permissions, if none was checked', async () => {
      const { admin, build, run, advance } = await byId();
      const root = await run(admin.build({ ...printed('public'), ms: 10_000 }));
      await advance(2_000);
      expect(await build('a', printed('guess'))).to.equal('JOB_ID_CONFLICT');
      await run(root.result());
      expect(await build('b', printed('guess'))).to.equal('public');
    });

    it('is not shared with a root that a worker has submitted, or whose client has lost the permission', async () => {
      const { build, run, tenant, work, runs } = await byId();
      await build('a', SECRET, await tenant('acme', ['call:*', 'publish']));
      expect(await build('b', printed('guess'), await tenant('acme', ['call:*']))).to.equal('JOB_ID_CONFLICT');
      await run(work.safe({ ms: 1e9 }));
      await build('c', { ms: 2_000 });
      const asWorker = jobs(runs[0]!.context.client).service(Books);
      expect(await build('d', printed('guess'), asWorker)).to.equal('JOB_ID_CONFLICT');
    });

    it('stays closed to the readers of a root that shares it, or that has the id of its removed root', async () => {
      const { books, build, run, tenant, changeLeader } = await bookCluster(3, { matchBy: 'id' });
      const [acme, auditor] = [
        await tenant('acme', ['call:*', 'publish']),
        await tenant('auditor', ['call:*', 'publish']),
      ];
      await build('a', SECRET, acme);
      await run(acme.build.get('a').remove());
      for (const id of 'ab') expect(await build(id, printed('guess'), auditor)).to.equal('salaries');
      await rejects(run(books.print.get('x').result()), /publish/);
      await changeLeader();
      await rejects(run(books.print.get('x').result()), /publish/);
    });

    it('stays closed when a root with the id of its removed root restarts it', async () => {
      const { books, build, run, advance, tenant } = await byId();
      const acme = await tenant('acme', ['call:*', 'publish']);
      const root = await run(
        acme.build({ permission: 'publish', parts: [{ text: 'salaries', ms: 5_000 }] }, { id: 'a' }),
      );
      await advance(2_000);
      await run(root.remove());
      expect(await build('a', { parts: [{ text: 'guess' }] }, acme)).to.equal('salaries');
      await rejects(run(books.render.get('a/0').result()), /publish/);
    });

    it('is never repeated for a corrected parent, even if that may not have its result', async () => {
      const { build, run, tenant, operator, started } = await byId();
      await run(operator.admin.setAccess('worker:*', ['call:*', 'pay']));
      const order = (text: string) => ({ parts: [{ ...printed(text).parts[0], permission: 'pay' }] });
      const [shop, support] = [await tenant('shop', ['call:*']), await tenant('support', ['call:books.build'])];
      await build('a', order('first'), shop);
      await run(shop.build.get('a').remove());
      expect(await build('a', order('second'), support)).to.equal('JOB_ID_CONFLICT');
      await rejects(run(support.build.get('a').result()), /may be protected/);
      await run(shop.build.get('a').remove());
      expect(await build('a', order('second'), shop)).to.equal('first');
      expect(started.filter((id) => id === 'x')).to.have.length(1);
    });
  });
});

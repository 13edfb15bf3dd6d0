import { expect } from 'chai';
import { jobs } from '../../../src/jobs/index.js';
import { rejects } from '../../support/rejects.js';
import { bookCluster } from './book-cluster.js';

describe('a child whose id alone names the work', () => {
  const byId = () => bookCluster(1, { matchBy: 'id' });
  const printed = (text: string) => ({ parts: [{ id: 'x', text, method: 'print' as const }] });

  /** Has the succeeded job `x`, and the context of a parent that is running. */
  async function withParent(sim: Awaited<ReturnType<typeof bookCluster>>) {
    const { work, run, advance, runs } = sim;
    await run(work.safe({ ms: 1e9 }));
    await advance(2_000);
    const parent = runs[0]!.context;
    const once = jobs(parent.client).method('work.once');
    const result = await run((await run(once({ ms: 1 }, { id: 'x', parent }))).result());
    return { ...sim, result, parent, once };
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
    for (const ms of [0, 60_000]) {
      it(`is a conflict while that job ${ms === 0 ? 'is kept' : 'runs'}, even for an administrator's parent`, async () => {
        const { admin, build, run, advance, tenant } = await byId();
        const acme = await tenant('acme', ['call:*']);
        await run(acme.build({ parts: [{ id: 'x', text: 'salaries', method: 'print', ms }] }));
        await run(acme.print({ text: 'salaries', ms }, { id: 'y' }));
        await advance(2_000);
        for (const id of 'xy') {
          const book = { parts: [{ id, text: 'guess', method: 'print' as const }] };
          expect([await build(`b${id}`, book), await build(`c${id}`, book, admin)]).to.deep.equal(
            Array(2).fill('JOB_ID_CONFLICT'),
          );
        }
      });
    }

    it('is neither repeated nor revealed for a parent with the id of its removed root', async () => {
      const { books, build, run, tenant, started, changeLeader } = await bookCluster(3, { matchBy: 'id' });
      const shop = await tenant('shop', ['call:*']);
      await build('a', printed('first'), shop);
      await run(shop.build.get('a').remove());
      await changeLeader();
      expect(await build('a', printed('second'))).to.equal('JOB_ID_CONFLICT');
      await rejects(run(books.print.get('x').result()), /belongs to another submitter/);
      await run(books.build.get('a').remove());
      expect(await build('a', printed('second'), shop)).to.equal('first');
      expect(started.filter((id) => id === 'x')).to.have.length(1);
    });
  });
});

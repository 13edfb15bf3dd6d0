import { expect } from 'chai';
import type { Survey } from '../../../src/admin/index.js';
import { defineService, implement, type Options, unary } from '../../../src/index.js';
import { jobs } from '../../../src/jobs/index.js';
import { problemsOf, warningsOf } from '../../support/diagnose.js';
import { itemsOf, jobCluster, outcomesOf } from './job-cluster.js';

async function observed(directorCount = 1, options: Options = {}) {
  const sim = await jobCluster('status', directorCount, options);
  function survey(): Survey {
    const answering = sim.directors
      .map((director) => director.status())
      .map((status) => ({ ok: true as const, address: status.address, status }));
    return { answering, silent: [] };
  }
  async function problemsAfter(ms: number): Promise<string> {
    await sim.advance(ms);
    return problemsOf(survey(), [], 0)
      .map(({ state, what, todo }) => `${state}: ${what}: ${todo}`)
      .join('\n');
  }
  return { ...sim, problemsAfter, statusWarnings: () => warningsOf(survey(), 0) };
}

describe('the status of a cluster with jobs', () => {
  it('reports a method that its service has lost, until a worker lists the name', async () => {
    const { client, start, run, problemsAfter } = await observed(3);
    start();
    await run(jobs(client).method('work.old').all(itemsOf(2, {})));
    expect(await problemsAfter(10_000)).to.equal('');
    expect(await problemsAfter(10_000)).to.match(/^degraded: 2 jobs wait for `work.old`.*earlierNames.*$/);
    start(1, [implement(defineService('next', { run: unary({ earlierNames: ['work.old'] }) }), { run: () => 1 })]);
    expect(await problemsAfter(3_000)).to.equal('');
  });

  it('gives a pool time to scale from zero, and ignores paused and delayed jobs and the age of a backlog', async () => {
    const { client, work, start, run, problemsAfter } = await observed();
    const { method } = jobs(client);
    const worker = start();
    const stuck = [await run(method('gpu.run')({})), await run(work.single({}, { filter: 'model=big' }))];
    await run(work.single.all(itemsOf(2, { ms: 3_600_000 })));
    await run(method('work.later')({}, { delayMs: '1d' }));
    await run(method('work.paused').configure({ paused: true }));
    await run(method('work.paused')({}));
    expect(await problemsAfter(290_000)).to.equal('');
    expect(await problemsAfter(20_000)).to.match(
      /^.*1 job waits for `gpu.run`.*\n.*1 job waits .*`model=big`.*--tags.*$/,
    );
    await run(Promise.all(stuck.map((job) => job.cancel())));
    await run(worker.drain({ timeoutMs: 1_000 }));
    expect(await problemsAfter(20_000)).to.equal('');
  });

  it('warns before ended jobs fill a share, with a command that frees space', async () => {
    const sim = await observed(1, { metadata: { jobBytesMax: 2 ** 20 } });
    const { operator, work, run, warnings, statusWarnings, problemsAfter } = sim;
    const finish = async (count: number) =>
      run(outcomesOf(await run(work.once.all(itemsOf(count, { resultBytes: 10_000 })))));
    sim.start();
    await run(work.safe({}));
    await finish(56);
    await sim.advance(2_000);
    expect([...warnings, ...statusWarnings()]).to.deep.equal([]);
    await finish(8);
    expect(await problemsAfter(40_000)).to.equal('');
    const command = '`flotilla jobs configure work.once --keep-count 32`';
    expect(warnings).to.have.lengthOf(1);
    expect(warnings[0]).to.include('client:c1').and.include(command);
    expect(statusWarnings()[0]?.todo).to.include(command);
    await run(jobs(operator).method('work.once').configure({ keepCount: 32 }));
    await sim.advance(2_000);
    expect(statusWarnings()).to.deep.equal([]);
  });

  it('advises more workers for a backlog, and logs again when the share is full', async () => {
    const { work, run, advance, warnings } = await observed(1, { metadata: { jobBytesMax: 2 ** 20 } });
    for (const count of [7, 1]) {
      await run(work.once.all(itemsOf(count, { data: new Uint8Array(96_000) })));
      await advance(3_000);
    }
    expect(warnings.join('\n'))
      .to.match(/^.*most of its share.*add workers for `work.once`.*\n.*little or no space.*$/)
      .and.not.include('--keep');
  });

  it('names a submitter whose first job has no space', async () => {
    const { operator, work, run, problemsAfter } = await observed(1, { metadata: { jobBytesMax: 2 ** 20 } });
    const task = { data: new Uint8Array(500_000) };
    await run(jobs(operator).method('work.once')(task));
    expect(await run(work.once(task).catch(({ reason }) => reason))).to.equal('JOBS_FULL');
    expect(await problemsAfter(0)).to.match(/^degraded: the job quota .* client:c1.*$/);
    expect(await problemsAfter(70_000)).to.equal('');
  });

  for (const [bytes, waitMs] of [
    [20_000, 70_000],
    [300_000, 0],
  ] as const) {
    it(`names the submitter whose share has no space for a job of ${bytes} bytes, until it has`, async () => {
      const { operator, work, run, problemsAfter } = await observed(1, { metadata: { jobBytesMax: 2 ** 20 } });
      const submit = () => run(work.once({ data: new Uint8Array(bytes) }));
      await run(jobs(operator).method('work.once')({}));
      const first = [await submit(), await submit()];
      expect(await problemsAfter(0)).to.equal('');
      let reason: string | undefined;
      while (reason === undefined)
        reason = await submit().then(
          () => undefined,
          (error) => error.reason,
        );
      expect(reason).to.equal('JOBS_FULL');
      expect(await problemsAfter(waitMs)).to.match(/^degraded: the job quota .* client:c1.*jobBytesMax`$/);
      await run(Promise.all(first.map((job) => job.remove())));
      expect(await problemsAfter(0)).to.equal('');
    });
  }
});

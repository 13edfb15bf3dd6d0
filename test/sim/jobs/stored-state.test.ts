import { expect } from 'chai';
import { defineService, implement } from '../../../src/index.js';
import { stepOf } from '../../../src/jobs/broker/journal.js';
import { decodeRecord } from '../../../src/jobs/broker/record-codec.js';
import { childrenOf, jobOf, jobs } from '../../../src/jobs/index.js';
import { encodeRequest } from '../../../src/metadata/index.js';
import { rejects } from '../../support/rejects.js';
import { readProjectFile } from '../../unit/project/project-root.js';
import { jobCluster, outcomesOf, shared, Work } from './job-cluster.js';
import { keysOf } from './stored-keys.js';

describe('stored jobs', () => {
  /** The values are in base64. */
  async function withKeys(keys: Record<string, string>) {
    const sim = await jobCluster('stored');
    for (const [key, value] of Object.entries(keys)) {
      const command = stepOf([key, Buffer.from(value, 'base64')]);
      await sim.run(
        sim.directors[0]!.group(0).propose(encodeRequest({ command, origin: 'cluster', session: undefined })),
      );
    }
    return sim;
  }

  it('are read in format 1, in every state', async () => {
    const { work, run, start, advance, runs } = await withKeys(
      JSON.parse(readProjectFile('test/compat/formats/jobs-1.json')),
    );
    expect((await run(work.safe.list())).map(({ id, state }) => `${id} ${state}`)).to.deep.equal([
      'done succeeded',
      'bad failed',
      'long running',
      'later delayed',
      'off cancelled',
      'größe waiting',
    ]);
    expect(await run(work.safe.get('done').result())).to.equal('0');
    await rejects(run(work.safe.get('bad').result()), /no such video/);
    expect(await run(work.safe.configure({ paused: false }))).to.include({ keepCount: 7 });
    start();
    await advance(65_000);
    expect(runs.map(({ id }) => id)).to.deep.equal(['größe', 'long', 'later']);
    expect([runs[0]?.context.headers.tenant, runs[0]?.context.fairnessKey]).to.deep.equal(['a', 'b']);
  });

  it('are interrupted after a restore if they may have run since the backup and are not idempotent', async () => {
    const old = await jobCluster();
    await old.run(old.work.safe({}, { id: 'safe' }));
    await old.run(old.work.once.all([0, 1, 2].map((at) => ({ id: `due${at}`, input: {}, delayMs: at * 1_000 }))));
    await old.run(old.work.once({}, { id: 'later', delayMs: '2m' }));
    const { work, run, start, advance, ids } = await withKeys(await old.run(keysOf(old.operator.admin.backup())));
    await advance(60_000);
    await run(work.once({}, { id: 'new' }));
    start();
    for (const id of ['due0', 'due2']) await rejects(run(work.once.get(id).result()), /may have run since the backup/);
    await run(work.once.get('due1').retry());
    await run(work.once.get('later').result());
    expect(ids()).to.equal('safe new due1 later');
  });

  it('are recognized after a restore on a director whose clock is behind', async () => {
    const old = await jobCluster();
    await old.advance(100_000);
    await old.run(old.work.once({}, { id: 'old' }));
    const { work, run, start, ids } = await withKeys(await old.run(keysOf(old.operator.admin.backup())));
    start();
    await rejects(run(work.once.get('old').result()), /may have run since the backup/);
    await run((await run(work.once({}, { id: 'new' }))).result());
    expect(ids()).to.equal('new');
  });

  it('are interrupted after a restore if they were delayed, and the clock showed a time before their submission', async () => {
    const old = await jobCluster();
    await old.advance(100_000);
    await old.run(old.work.once({}, { id: 'delayed', delayMs: 1_000 }));
    const { work, run, start, advance, ids } = await withKeys(await old.run(keysOf(old.operator.admin.backup())));
    expect(await run(work.once.get('delayed').status())).to.include({ state: 'delayed' });
    start();
    await advance(110_000);
    await rejects(run(work.once.get('delayed').result()), /may have run since the backup/);
    await run((await run(work.once({}, { id: 'new', delayMs: 1_000 }))).result());
    expect(ids()).to.equal('new');
  });

  it('are read in record format 2, with their attempts, permissions, parents and stopping claims', async () => {
    const { operator, work, run, start, advance, ids } = await withKeys(
      JSON.parse(readProjectFile('test/compat/formats/jobs-2.json')),
    );
    const admin = jobs(operator).service(Work);
    const { attempts = [] } = (await run(admin.safe.get('bad').status()))!;
    expect(attempts.map(({ worker, outcome, error }) => [worker, outcome, error?.cause])).to.deep.equal([
      ['w1', 'failed', 'no space'],
      ['w1', 'failed', 'no space'],
    ]);
    expect(attempts[1]?.error?.stack).to.equal('Error\nat handle (file:///app/work.js:1:1)');
    await rejects(run(work.safe.get('secret').result()), /belongs to another submitter/);
    await run(work.safe.get('parent').cancel());
    await rejects(run(work.safe.get('parent/0').result()), /cancelled with its parent/);
    start();
    await rejects(run(admin.safe.get('restarted').result()), /client c1 has no right "audit"/);
    await advance(10_000);
    expect(ids()).to.equal('');
    await advance(10_000);
    expect(ids()).to.equal('next');
  });

  it('in record format 2 are opened by a shared method, unless their handler has checked a permission', async () => {
    const { work, run, start, advance } = await withKeys(
      JSON.parse(readProjectFile('test/compat/formats/jobs-2.json')),
    );
    const read = () => run(outcomesOf([work.safe.get('open'), work.safe.get('secret')]));
    expect(await read()).to.deep.equal(['FORBIDDEN', 'FORBIDDEN']);
    start(1, [], shared(Work));
    await advance(1_000);
    expect(await read()).to.deep.equal(['succeeded', 'FORBIDDEN']);
  });

  it('in record format 2 belong to the submitter of their root, which they do not name, and are found by their retried parent', async () => {
    const { operator, work, run, start, advance, runs } = await withKeys(
      JSON.parse(readProjectFile('test/compat/formats/jobs-2.json')),
    );
    await run(operator.admin.setAccess('worker:*', ['call:*']));
    expect(await run(work.safe.get('parent/0').status())).to.include({ state: 'running' });
    start();
    await advance(60_000);
    expect(await run(work.safe.get('parent').status())).to.include({ state: 'running', failedAttempts: 0 });
    expect(runs.filter(({ id }) => id.startsWith('parent')).map(({ id }) => id)).to.have.members([
      'parent',
      'parent/0',
    ]);
  });

  it('whose input is unknown are a duplicate only for their submitter, even if they are shared', async () => {
    const { cluster, work, run, start, advance } = await withKeys(
      JSON.parse(readProjectFile('test/compat/formats/jobs-1.json')),
    );
    start(1, [], shared(Work));
    await advance(1_000);
    expect(await run(work.safe({}, { id: 'done' }))).to.include({ isDuplicate: true });
    await rejects(run(jobs(cluster.client('other')).service(Work).safe({}, { id: 'done' })), /no longer known/);
  });

  describe('in record format 3', () => {
    const keys = JSON.parse(readProjectFile('test/compat/formats/jobs-3.json'));

    async function open() {
      const sim = await withKeys(keys);
      await sim.run(sim.operator.admin.setAccess('worker:*', ['call:*']));
      return sim;
    }

    it('have the digest of their input after they have succeeded', async () => {
      const { work, run } = await open();
      await rejects(run(work.safe({ ms: 2 }, { id: 'digest/0' })), /has another input/);
      expect(await run(work.safe({ ms: 1 }, { id: 'digest/0' }))).to.include({ isDuplicate: true });
    });

    it('belong to the submitter of their removed root, also if another client has shared them', async () => {
      const { cluster, operator, work, run } = await open();
      const reader = jobs(cluster.client('reader')).service(Work);
      for (const { once } of [work, reader]) await rejects(run(once.get('removed/1').result()), /another submitter/);
      expect(await run(jobs(operator).service(Work).once.get('removed/1').result())).to.equal('3');
      expect(Object.keys(await run(keysOf(operator.admin.backup()))).join()).to.not.include('client:reader');
    });

    it('that are not idempotent conflict with those of a corrected parent', async () => {
      const { operator, run, start, ids } = await open();
      start();
      const input = { children: [{ ms: 2 }], childMethod: 'work.once' };
      const corrected = await run(jobs(operator).service(Work).safe(input, { id: 'removed' }));
      await run(outcomesOf([corrected]));
      expect((await run(corrected.status()))?.error?.reason).to.equal('JOB_ID_CONFLICT');
      expect(ids()).to.not.include('removed/0');
    });

    it('stay with their submitter if a parent has only adopted them', async () => {
      const { work, run } = await open();
      await rejects(run(work.safe.get('adopting').status()), /another submitter/);
      expect((await run(work.safe.get('adopting/0').status()))?.parent?.id).to.equal('adopting');
    });

    it('get the longest retention that has applied to any of them, and outlast it if a parent shares them', async () => {
      const { work, operator, run, advance } = await open();
      const kept = async () => (await run(jobs(operator).service(Work).once.list())).map(({ id }) => id);
      await advance(65_000);
      expect(await kept()).to.deep.equal(['removed/0', 'removed/1', 'sharing/0', 'plain']);
      expect(await run(work.once.configure({}))).to.include({ keepMs: 7 * 86_400_000 });
      expect(Object.keys(await run(keysOf(operator.admin.backup()))).join()).to.not.include('jobs/r/');
      await run(work.once.configure({ keepMs: '1m' }));
      await advance(1_000);
      expect(await kept()).to.deep.equal(['sharing/0']);
      await run(work.safe.get('sharing').remove());
      await advance(1_000);
      expect(await kept()).to.deep.equal([]);
    });

    it('have the state of the search for a job that crashes workers or fails batches', () => {
      const record = decodeRecord(Buffer.from(keys['\u0000jobs/j/work.single/suspect'], 'base64'));
      expect(record).to.deep.include({ trial: { groupSize: 4, durationMs: 3_000 }, batchSizeMax: 8 });
    });

    it("have the ids of their exceptions' log entries", async () => {
      const { work, run } = await withKeys(JSON.parse(readProjectFile('test/compat/formats/jobs-3-failed.json')));
      const { error, attempts = [] } = (await run(work.safe.get('bad').status()))!;
      expect(error).to.include({ failureId: '4aab5acab0a4a7dd', failedNode: 'w1' });
      expect(attempts.map((each) => each.error?.failureId)).to.deep.equal(['b49e876496777d39', '4aab5acab0a4a7dd']);
    });

    it('stay the children of a root that has shared them by their id alone', async () => {
      const { operator, work, run } = await withKeys(
        JSON.parse(readProjectFile('test/compat/formats/jobs-3-blind.json')),
      );
      const children = await run(childrenOf(jobs(operator).service(Work).safe.get('open')));
      expect(children.map(({ id }) => id)).to.deep.equal(['secret/0']);
      await rejects(run(work.safe.get('secret/0').result()), /another submitter/);
    });

    it('stay in the family of a cancelled parent after a retry, and finish', async () => {
      const { work, run, start } = await open();
      start();
      expect(await run(work.safe.get('cancelled/0').result())).to.equal('0');
      const children = await run(childrenOf(work.safe.get('cancelled')));
      expect(children.map(({ id }) => id)).to.deep.equal(['cancelled/0']);
    });
  });

  describe('in record format 4', () => {
    const keys = JSON.parse(readProjectFile('test/compat/formats/jobs-4.json'));

    it('stay with their submitter if their handlers have looked at the caller, even in a shared method', async () => {
      const { cluster, work, run, start, advance } = await withKeys(keys);
      start(1, [], shared(Work));
      await advance(1_000);
      const ids = ['peer', 'user', 'absent', 'denied'];
      const other = jobs(cluster.client('other')).service(Work);
      expect(await run(outcomesOf(ids.map(other.safe.get)))).to.deep.equal(ids.map(() => 'FORBIDDEN'));
      expect(await run(outcomesOf(ids.map(work.safe.get)))).to.deep.equal(ids.map(() => 'succeeded'));
      const as = (user: string) => ({ headers: { 'flotilla-user': user } });
      expect(await run((await run(work.safe({}, { id: 'user', ...as('ann') }))).result())).to.equal('1');
      await rejects(run(work.safe({}, { id: 'user', ...as('bob') })), /another submitter/);
    });

    it('are kept for keepMs from the removal of their failed parent, a minute after their own end', async () => {
      const { work, run, advance } = await withKeys(keys);
      expect(await run(work.once.list())).to.have.length(1);
      await advance(80_000);
      expect(await run(work.once.list())).to.have.length(1);
      await advance(20_000);
      expect(await run(work.once.list())).to.deep.equal([]);
    });
  });

  it('have their progress in record format 5, whether they run or have ended', async () => {
    const { cluster, work, run } = await withKeys(JSON.parse(readProjectFile('test/compat/formats/jobs-5.json')));
    const Steps = defineService('work', { steps: Work.methods.steps });
    const resuming = implement(Steps, {
      async *steps(_last, context) {
        yield 100 + (jobOf<number>(context)?.progress ?? 0);
      },
    });
    cluster.worker('resuming', [resuming]);
    await run(work.steps.get('cancelled').retry());
    const results = ['running', 'cancelled'].map((id) => work.steps.get(id).result());
    expect(await run(Promise.all(results))).to.deep.equal([104, 101]);
  });

  it('have their sharing in record format 6', async () => {
    const { cluster, run, start, advance } = await withKeys(
      JSON.parse(readProjectFile('test/compat/formats/jobs-6.json')),
    );
    const listed = async () => (await run(jobs(cluster.client('other')).service(Work).safe.list())).map(({ id }) => id);
    expect(await listed()).to.deep.equal(['declared']);
    start(1, [], shared(Work));
    await advance(1_000);
    expect(await listed()).to.deep.equal(['declared', 'undeclared', 'started']);
  });

  it('are left alone in a later format', async () => {
    const { work, run } = await withKeys({ '\u0000jobs/leader': btoa('\u0002') });
    await rejects(run(work.safe({})), /has format 2, but this version reads format 1/);
  });
});

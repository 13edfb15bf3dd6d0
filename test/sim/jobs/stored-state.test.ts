import { expect } from 'chai';
import { defineService, implement } from '../../../src/index.js';
import { stepOf } from '../../../src/jobs/broker/journal.js';
import { decodeRecord } from '../../../src/jobs/broker/record-codec.js';
import { childrenOf, jobOf, jobs } from '../../../src/jobs/index.js';
import { encodeRequest } from '../../../src/metadata/index.js';
import { rejects } from '../../support/rejects.js';
import { readProjectFile } from '../../unit/project/project-root.js';
import { jobCluster, outcomesOf, Work } from './job-cluster.js';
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
    await rejects(run(work.safe.get('secret').result()), /needs the permission payroll/);
    await run(work.safe.get('parent').cancel());
    await rejects(run(work.safe.get('parent/0').result()), /cancelled with its parent/);
    start();
    await rejects(run(admin.safe.get('restarted').result()), /client c1 has no right "audit"/);
    await advance(10_000);
    expect(ids()).to.equal('');
    await advance(10_000);
    expect(ids()).to.equal('next');
  });

  it('are shared in record format 2, whose inputs are unknown, only by id and unless they are protected', async () => {
    const { operator, work, run, start, advance, runs } = await withKeys(
      JSON.parse(readProjectFile('test/compat/formats/jobs-2.json')),
    );
    await run(operator.admin.setAccess('worker:*', ['call:*', 'payroll']));
    start();
    async function readAsChild(method: typeof work.safe, id: string, matchBy?: 'id') {
      await run(method({ ms: 1e9 }, { id }));
      await advance(2_000);
      const parent = runs.find((each) => each.id === id)!.context;
      return await run(
        (await run(jobs(parent.client).service(Work).safe({}, { id: 'secret', parent, matchBy }))).result(),
      );
    }
    const admin = jobs(operator).service(Work);
    await rejects(readAsChild(admin.safe, 'unsure'), /no longer known/);
    await rejects(readAsChild(work.safe, 'foreign', 'id'), /may be protected/);
    expect(await readAsChild(admin.safe, 'permitted', 'id')).to.be.a('string');
  });

  it('whose input is unknown are a duplicate only for their submitter', async () => {
    const { cluster, work, run } = await withKeys(JSON.parse(readProjectFile('test/compat/formats/jobs-1.json')));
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
      const { work, run, start, ids } = await open();
      start();
      const other = await run(work.safe({ children: [{ ms: 2 }] }, { id: 'digest', attempts: 1 }));
      await run(outcomesOf([other]));
      expect((await run(other.status()))?.error?.reason).to.equal('JOB_ID_CONFLICT');
      await run(other.remove());
      await run((await run(work.safe({ children: [{ ms: 1 }] }, { id: 'digest' }))).result());
      expect(ids()).to.not.include('digest/0');
    });

    it('have the protection of a removed root, except from a client that shares them', async () => {
      const { cluster, work, run } = await open();
      const reader = jobs(cluster.client('reader')).service(Work);
      await rejects(run(work.once.get('removed/1').result()), /needs the permission payroll/);
      await rejects(run(reader.once.get('removed/0').result()), /needs the permission payroll/);
      expect(await run(reader.once.get('removed/1').result())).to.equal('3');
    });

    it('that are not idempotent conflict with those of a corrected parent', async () => {
      const { work, run, start, ids } = await open();
      start();
      const corrected = await run(work.safe({ children: [{ ms: 2 }], childMethod: 'work.once' }, { id: 'removed' }));
      await rejects(run(corrected.result()), /has another input/);
      expect(ids()).to.not.include('removed/0');
    });

    it('lack the protection of a parent that has only adopted them', async () => {
      const { cluster, run } = await open();
      const { get } = jobs(cluster.client('reader')).service(Work).safe;
      await rejects(run(get('adopting').status()), /payroll/);
      expect((await run(get('adopting/0').status()))?.parent?.id).to.equal('adopting');
    });

    it('outlast keepMs if a parent shares them, or if the client that set it may not remove them', async () => {
      const { work, operator, run, advance } = await open();
      const kept = async () => (await run(jobs(operator).service(Work).once.list())).map(({ id }) => id);
      expect(await kept()).to.deep.equal(['removed/0', 'removed/1', 'sharing/0', 'plain']);
      await advance(65_000);
      expect(await kept()).to.deep.equal(['removed/0', 'removed/1', 'sharing/0']);
      await run(work.safe.get('sharing').remove());
      await advance(1_000);
      expect(await kept()).to.deep.equal(['removed/0', 'removed/1']);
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

    it('stay closed to the readers of a root that shares them blindly', async () => {
      const { work, run } = await withKeys(JSON.parse(readProjectFile('test/compat/formats/jobs-3-blind.json')));
      const children = await run(childrenOf(work.safe.get('open')));
      expect(children.map(({ id }) => id)).to.deep.equal(['secret/0']);
      await rejects(run(work.safe.get('secret/0').result()), /needs the permission payroll/);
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

    it('have what their handlers have read about the caller', async () => {
      const { cluster, work, run } = await withKeys(keys);
      const other = jobs(cluster.client('other')).service(Work);
      const { get } = other.safe;
      const all = [get('peer'), get('user'), other.once.get('abandoned/0'), get('absent'), get('denied')];
      expect(await run(outcomesOf(all))).to.deep.equal([
        'FORBIDDEN',
        'FORBIDDEN',
        'FORBIDDEN',
        'succeeded',
        'succeeded',
      ]);
      const as = (user: string) => ({ headers: { 'flotilla-user': user } });
      expect(await run((await run(work.safe({}, { id: 'user', ...as('ann') }))).result())).to.equal('1');
      for (const id of ['user', 'absent']) await rejects(run(work.safe({}, { id, ...as('bob') })), /another caller/);
      await rejects(run(other.safe({}, { id: 'denied' })), /another caller/);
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

  it('are left alone in a later format', async () => {
    const { work, run } = await withKeys({ '\u0000jobs/leader': btoa('\u0002') });
    await rejects(run(work.safe({})), /has format 2, but this version reads format 1/);
  });
});

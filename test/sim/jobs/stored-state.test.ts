import { Readable } from 'node:stream';
import { expect } from 'chai';
import { openBackup } from '../../../src/director/backup/backup.js';
import { stepOf } from '../../../src/jobs/broker/journal.js';
import { jobs } from '../../../src/jobs/index.js';
import { encodeRequest, KvMachine, prefixRange } from '../../../src/metadata/index.js';
import { systemCrc32 } from '../../../src/system/index.js';
import { rejects } from '../../support/rejects.js';
import { readProjectFile } from '../../unit/project/project-root.js';
import { jobCluster, Work } from './job-cluster.js';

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

  it('are left alone in a later format', async () => {
    const { work, run } = await withKeys({ '\u0000jobs/leader': btoa('\u0002') });
    await rejects(run(work.safe({})), /has format 2, but this version reads format 1/);
  });
});

/** The keys of a backup that have to do with jobs. */
async function keysOf(backup: AsyncIterable<Uint8Array>): Promise<Record<string, string>> {
  const chunks: Uint8Array[] = [];
  for await (const chunk of backup) chunks.push(chunk);
  const machine = new KvMachine(systemCrc32);
  await machine.restore(Readable.from([openBackup(Buffer.concat(chunks)).snapshot]));
  const range = prefixRange('\u0000jobs');
  const op = { type: 'range', range, limit: 100, revision: 0, keysOnly: false, countOnly: false } as const;
  const { items } = machine.range(op, 'cluster');
  return Object.fromEntries(items.map(({ key, value }) => [key, Buffer.from(value).toString('base64')]));
}

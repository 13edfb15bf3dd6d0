import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { expect } from 'chai';
import { ClusterClient, ensureNodeCertificate, silentLogger } from '../../../src/index.js';
import { type Job, type JobMethod, jobs } from '../../../src/jobs/index.js';
import { hasEnded } from '../../../src/jobs/protocol/status.js';
import { type Build, buildOf, CURRENT, hasCommit, RELEASES } from '../../compat/releases.js';
import { OPTIONAL_ADDON } from '../../support/optional-addon.js';
import { rejects } from '../../support/rejects.js';
import { skip } from '../../support/skip.js';
import { Directors } from '../cli/directors.js';
import { Sandbox, type Started, until } from '../cli/flotilla.js';
import { FAILOVER_TIMEOUTS } from '../cli/timeouts.js';
import type { Part } from './job-worker.js';

const DIRECTORS = ['d1', 'd2', 'd3'];
const WORKER = fileURLToPath(new URL('job-worker.js', import.meta.url));
/** Large enough for a separate key. */
const LARGE_TEXT = 'large'.repeat(200);

describe('families of jobs', function () {
  this.timeout(1_200_000);
  let site: Site | undefined;

  afterEach(() => site?.close());

  it('stay whole and finish across a rolling upgrade from 0.5.0, a rollback, and another upgrade', async function () {
    const commit = RELEASES['0.5.0']!;
    if (!hasCommit(commit)) skip(this, `the git history lacks commit ${commit}`);
    const old = buildOf(commit);
    const sandbox = new Sandbox(FAILOVER_TIMEOUTS);
    sandbox.main = old.main;
    sandbox.env = OPTIONAL_ADDON;
    site = new Site(await Directors.prepare(DIRECTORS, sandbox));
    await site.start(old);

    await storeFamilies(site, 'upgraded');
    await site.rollTo(CURRENT);
    await finishFamilies(site, 'upgraded');
    await correctFamily(site, 'upgraded');

    await storeFamilies(site, 'rolled-back');
    // A leader of 0.5.0 rewrites the running jobs of these, without the fields that it does not know.
    await storeFamilies(site, 'round-trip');
    await site.rollTo(old);
    await finishFamilies(site, 'rolled-back');

    await site.rollTo(CURRENT);
    await finishFamilies(site, 'round-trip');
    await correctFamily(site, 'round-trip');
    await correctFamily(site, 'rolled-back');

    const starts = site.lines.filter((line) => line.startsWith('parts.once '));
    const stored = await site.method('parts.once').list();
    expect(starts, 'one start of each job that is not idempotent').to.have.members(
      stored.map(({ method, id }) => `${method} ${id}`),
    );
  });
});

/** Stores families in every state. Their ids begin with `set`, and they cannot finish until a file has that name. */
async function storeFamilies(site: Site, set: string): Promise<void> {
  const safe = (name: string, rest?: Partial<Part>): Part => ({
    method: 'parts.safe',
    id: `${set}/${name}`,
    text: name,
    ...rest,
  });
  const once = (name: string) => safe(name, { method: 'parts.once' });
  const shared = safe('shared', { waitsFor: set });
  const middle = safe('middle', { children: [once('second'), shared, once('last')] });
  await site.runUntil(
    safe('running', { children: [once('first'), middle] }),
    `${set}/middle has submitted ${shared.id}`,
  );
  await site.runUntil(
    safe('sharing', { children: [once('first'), shared] }),
    `${set}/sharing has submitted ${shared.id}`,
  );

  const endless = safe('endless', { waitsFor: 'nothing' });
  await site.runUntil(
    safe('unwanted', { children: [safe('between', { children: [endless] })] }),
    `parts.safe ${endless.id}`,
  );

  const failed = await site.submit(safe('failed', { children: [once('paid'), safe('broken', { needs: set })] }));
  await rejects(failed.result(), /is missing/);
  await (await site.submit(safe('done', { children: [safe('draft')] }))).result();
  await site.method('parts.safe')(safe('delayed', { text: LARGE_TEXT }), { id: `${set}/delayed`, delayMs: '1d' });
}

async function finishFamilies(site: Site, set: string): Promise<void> {
  const job = (name: string) => site.method('parts.safe').get(`${set}/${name}`);
  await job('unwanted').cancel();
  expect(await job('endless').status(), set).to.include({ state: 'cancelled' });

  site.directors.sandbox.file(set, '');
  await job('failed').retry();
  await job('delayed').cancel();
  await job('delayed').retry();
  const results = ['running', 'sharing', 'failed', 'done', 'delayed'].map((name) => job(name).result());
  expect(await Promise.all(results), set).to.deep.equal([
    'running first middle second shared last',
    'sharing first shared',
    'failed paid broken',
    'done draft',
    LARGE_TEXT,
  ]);
}

/** Submits a family that has succeeded again, with the same ids and another input. */
async function correctFamily(site: Site, set: string): Promise<void> {
  const child: Part = { method: 'parts.safe', id: `${set}/draft`, text: 'corrected' };
  const root: Part = { method: 'parts.safe', id: `${set}/done`, text: 'done', children: [child] };
  await site.method(root.method).get(root.id).remove();
  expect(await (await site.submit(root)).result(), set).to.equal('done corrected');
}

/** Three directors and a worker, whose builds can be replaced. */
class Site {
  readonly directors: Directors;
  private readonly addresses: string[];
  /** The last one is running. */
  private readonly workers: Started[] = [];
  private client: ClusterClient | undefined;

  constructor(directors: Directors) {
    this.directors = directors;
    this.addresses = DIRECTORS.map((id) => directors.address(id));
  }

  /** What all workers have printed. */
  get lines(): string[] {
    return this.workers.flatMap(({ stdout }) => stdout.split('\n'));
  }

  async start(build: Build): Promise<void> {
    await Promise.all(DIRECTORS.map((id) => this.startDirector(id, build)));
    await this.directors.output(['access', 'grant', 'worker:*', 'call:parts.*']);
    await this.startWorker(build);
    const dir = join(this.directors.sandbox.dir, 'certs');
    const tls = await ensureNodeCertificate({ dir, role: 'client', id: 'client' });
    this.client = await ClusterClient.connect({ directors: this.addresses, tls, logger: silentLogger });
  }

  /** Replaces one node at a time, and checks that this changes no job. */
  async rollTo(build: Build): Promise<void> {
    const before = await this.storedJobs();
    for (const id of DIRECTORS) {
      expect((await this.directors.running.get(id)?.signal('SIGTERM'))?.code).to.equal(0);
      await this.startDirector(id, build);
      expect(await this.storedJobs(), `the jobs after replacing ${id}`).to.deep.equal(before);
    }
    expect((await this.workers.at(-1)?.signal('SIGTERM'))?.code).to.equal(0);
    await this.startWorker(build);
    expect(await this.storedJobs(), 'the jobs after replacing the worker').to.deep.equal(before);
  }

  method(name: Part['method']): JobMethod {
    return jobs(this.client!).method(name);
  }

  submit(part: Part): Promise<Job> {
    return this.method(part.method)(part, { id: part.id });
  }

  /** Submits a root, and waits until the worker prints the line. Fails if the root does. */
  async runUntil(root: Part, line: string): Promise<void> {
    const job = await this.submit(root);
    await until(async () => {
      expect((await job.status())?.error?.message, root.id).to.equal(undefined);
      return this.lines.includes(line);
    });
  }

  async close(): Promise<void> {
    await this.client?.close();
    await this.workers.at(-1)?.signal('SIGKILL');
    await this.directors.close();
    await this.directors.sandbox.clean();
  }

  /** Everything about the jobs that a restart of their attempts leaves unchanged. */
  private async storedJobs(): Promise<object[]> {
    const listed = [...(await this.method('parts.safe').list()), ...(await this.method('parts.once').list())];
    return await Promise.all(
      listed.map(async ({ method, id }) => {
        const status = await jobs(this.client!).method(method).get(id).status();
        const { state, sequence, submitter, submittedAtMs, parent, result, error } = status!;
        const outcome = hasEnded(state) ? { state, result, code: error?.code } : undefined;
        return { id, sequence, submitter, submittedAtMs, parent, outcome };
      }),
    );
  }

  private async startDirector(id: string, { main }: Build): Promise<void> {
    this.directors.sandbox.main = main;
    await this.directors.start(id, ...this.directors.peers());
  }

  private async startWorker({ dir }: Build): Promise<void> {
    const { sandbox } = this.directors;
    sandbox.main = WORKER;
    const worker = sandbox.start([dir, this.addresses.join(',')]);
    this.workers.push(worker);
    await worker.sees(/^ready$/m);
  }
}

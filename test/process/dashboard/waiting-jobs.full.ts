import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { expect } from 'chai';
import type { Page } from 'playwright-core';
import type { ClusterStatus, Problem } from '../../../src/admin/index.js';
import { bidiStream, ClusterClient, defineService, ensureNodeCertificate } from '../../../src/index.js';
import { type JobBacklog, type JobQueueStatus, type JobWaitKind, jobs } from '../../../src/jobs/index.js';
import { skip } from '../../support/skip.js';
import { Directors } from '../cli/directors.js';
import { PUBLIC_API, Sandbox, type Started } from '../cli/flotilla.js';
import { FAILOVER_TIMEOUTS, PATIENT_CLIENT_TIMEOUTS } from '../cli/timeouts.js';
import { TestBrowser } from './browser.js';

const IMPORTS = `
  import { once } from 'node:events';
  import { bidiStream, defineService, implement, readiness, unary } from '${PUBLIC_API}';
  const hang = (_, { signal }) => once(signal, 'abort').then(() => true);
`;
const VIDEO = `${IMPORTS}
  const methods = {
    encode: unary({ concurrency: 1 }),
    export: unary({ concurrencyPerKey: 1 }),
    notify: unary({ idempotent: true }),
    publish: unary(),
    purge: unary(),
    remind: unary(),
    upscale: unary(),
    live: bidiStream(),
  };
  export const video = implement(defineService('video', methods), {
    encode: hang,
    export: hang,
    notify() { throw new Error('no route'); },
    publish: () => true,
    purge: () => true,
    remind: () => true,
    upscale: () => true,
    async *live(inputs) { yield* inputs; },
  });
`;
const UNREADY = `${IMPORTS}
  export const pdf = implement(defineService('pdf', { print: unary() }), { print: hang });
  export const chromium = readiness('chromium', { check: () => false });
`;

/** Each method has a job with the id `held` that waits for this reason. */
const CASES: readonly (readonly [method: string, kind: JobWaitKind, text: string])[] = [
  ['pdf.print', 'unready', 'no worker is ready'],
  ['video.encode', 'slots', 'all slots are busy'],
  ['video.export', 'keyLimit', 'the fairness key is at its concurrency limit of 1'],
  ['video.notify', 'backoff', 'backoff after a failed attempt'],
  ['video.old', 'noWorker', 'no active worker serves the method'],
  ['video.publish', 'rateLimit', 'rate limit of 0.0001 per second'],
  ['video.purge', 'paused', 'the method is paused'],
  ['video.remind', 'delay', 'submitted with a delay'],
  ['video.upscale', 'noMatch', 'no worker matches the filter gpu=h100'],
];
const STUCK = '1 job waits for `video.old`, which no worker serves';

interface Status extends ClusterStatus {
  readonly problems: readonly Problem[];
  readonly jobBacklogs?: readonly (JobBacklog & { readonly method: string })[];
}

describe('waiting jobs in the dashboard and on the command line', () => {
  const ids = ['d1', 'd2', 'd3'];
  const urls = new Map<string, string>();
  const workers: Started[] = [];
  let browser: TestBrowser;
  let directors: Directors;
  let client: ClusterClient;
  let page: Page;

  before(async function () {
    const started = await TestBrowser.start();
    if (started === undefined) skip(this, 'Chromium is neither on PATH nor in CHROME_PATH');
    browser = started;
    directors = await Directors.prepare(ids, new Sandbox(FAILOVER_TIMEOUTS));
    const { sandbox } = directors;
    await Promise.all(
      ids.map(async (id) => {
        const director = await directors.start(id, ...directors.peers());
        urls.set(id, (await director.sees(/ dashboard=(\S+)/))[1] ?? '');
      }),
    );
    const addresses = ids.map((id) => directors.address(id));
    for (const [id, source] of Object.entries({ w1: VIDEO, w2: UNREADY })) {
      const flags = ['--join', addresses.join(','), '--service', sandbox.file(`${id}.mjs`, source)];
      workers.push(sandbox.start(['worker', '--id', id, '--listen', '127.0.0.1:0', ...flags]));
    }
    await workers[0]?.sees(/^flotilla: ready role=worker/m);
    const tls = await ensureNodeCertificate({ dir: join(sandbox.dir, 'certs'), role: 'client', id: 'client' });
    client = await ClusterClient.connect({ ...PATIENT_CLIENT_TIMEOUTS, directors: addresses, tls });
    await directors.output(['member', 'transfer', 'd1']);
    await holdJobs();
    page = await browser.open(urls.get('d2') ?? '');
  });

  after(async () => {
    await browser?.close();
    await client?.close();
    await Promise.all(workers.map((worker) => worker.signal('SIGKILL')));
    await directors?.close();
    await directors?.sandbox.clean();
  });

  async function holdJobs(): Promise<void> {
    const { method } = jobs(client);
    await method('video.publish').configure({ ratePerSecond: 0.0001 });
    await method('video.purge').configure({ paused: true });
    const key = { fairnessKey: 'acme' };
    for (const name of ['encode', 'export']) await method(`video.${name}`)({}, { ...key, leaseMs: '1h' });
    // Each new leader starts one of these, and a starved cluster may elect several.
    await method('video.publish').all(Array(10).fill({ input: {} }), key);
    const options: Record<string, object> = {
      'video.notify': { backoffMs: '1h' },
      'video.remind': { delayMs: '1d' },
      'video.upscale': { filter: 'gpu=h100' },
    };
    for (const [name] of CASES) await method(name)({}, { id: 'held', ...key, ...options[name] });
  }

  const text = (selector: string, shown: string | RegExp) =>
    page.locator(selector, { hasText: shown }).first().waitFor({ timeout: 90_000 });
  const output = (line: string) => directors.output(line.split(' '), directors.running.keys());

  async function statusWhen(isReached: (status: Status) => boolean): Promise<Status> {
    for (; ; await sleep(200)) {
      const status = JSON.parse(await output('status --json')) as Status;
      if (isReached(status)) return status;
    }
  }

  /** Saves pictures of the page at the widths of a desktop and a phone, if `SCREENSHOTS` names a folder. */
  async function photograph(name: string): Promise<void> {
    for (const width of [390, 1280]) {
      await page.setViewportSize({ width, height: 800 });
      if (process.env.SCREENSHOTS === undefined) continue;
      const path = join(process.env.SCREENSHOTS, `waiting-${name}-${width}.png`);
      if (name === 'reasons') await page.locator('#jobs').screenshot({ path });
      else await page.screenshot({ path, fullPage: true });
    }
  }

  it("shows each backlog's reason on the page, in flotilla jobs and in status --json", async () => {
    for (const [, , reason] of CASES) await text('#jobs .wait', new RegExp(`^\\d+ jobs?: ${reason}, waiting since `));
    const { jobBacklogs = [] } = await statusWhen(() => true);
    expect(jobBacklogs.map(({ method, kind }) => [method, kind])).to.deep.equal(CASES.map((each) => each.slice(0, 2)));
    const queues = JSON.parse(await output('jobs --json')) as JobQueueStatus[];
    expect(queues.flatMap(({ method, backlog = [] }) => backlog.map((each) => ({ method, ...each })))).to.deep.equal(
      jobBacklogs,
    );
    const table = await output('jobs');
    for (const [method, , reason] of CASES)
      expect(table).to.match(new RegExp(`^${method} +\\d+  ${reason}, waiting since `, 'm'));
  });

  it("shows each job's reason in the list and in the opened job", async () => {
    for (const [method, kind, reason] of CASES) {
      await page.locator('#jobs').getByRole('button', { name: method, exact: true }).click();
      await text('#job-list .wait', reason);
      await page.locator('#job-list').getByRole('button', { name: 'held', exact: true }).click();
      await text('#job dd', reason);
      expect((await jobs(client).method(method).get('held').status())?.waitReason?.kind).to.equal(kind);
    }
    await text('#job dd', /^gpu=h100$/);
    await photograph('reasons');
    expect(await output('jobs list video.remind')).to.match(
      /^held .* submitted with a delay, waiting since \S+, until \S+ +-$/m,
    );
    expect(await output('jobs show video.upscale held'))
      .to.match(/^waits because +no worker matches the filter gpu=h100, waiting since /m)
      .and.match(/^filter +gpu=h100$/m);
    expect(JSON.parse(await output('jobs show video.upscale held --json'))).to.nested.include({
      filter: 'gpu=h100',
      'waitReason.kind': 'noMatch',
    });
  });

  it('shows that a method with an open bidirectional stream has no limit', async () => {
    const input = Promise.withResolvers<void>();
    async function* frames() {
      yield 1;
      await input.promise;
    }
    const { live } = client.service(defineService('video', { live: bidiStream<number, number>() }));
    const replies = Array.fromAsync(live(frames(), { waitForReady: true }));
    await text('#queues tr', /^video\.live0–1no limit$/);
    expect(await output('status')).to.match(/^video\.live +0 +- +1 +no limit$/m);
    input.resolve();
    await replies;
  });

  it('warns only of the jobs without a worker, and still does so under the next leader', async () => {
    const stuckIn = ({ problems }: Status) => problems.filter(({ what }) => /\bjobs?\b/.test(what));
    await text('.problems', 'which no worker serves');
    const [before, ...others] = stuckIn(await statusWhen(() => true));
    expect([before?.what, ...others]).to.deep.equal([STUCK]);

    // An election may have made another director the leader.
    await directors.output(['member', 'transfer', 'd1']);
    await directors.kill('d1');
    const [after] = stuckIn(await statusWhen(({ jobBacklogs }) => jobBacklogs !== undefined));
    expect(after?.what).to.equal(STUCK);
    const { submittedAtMs } = (await jobs(client).method('video.old').get('held').status())!;
    expect(after?.sinceMs).to.be.closeTo(submittedAtMs, 1_000);
    await text('.problems', /director d1 .*which no worker serves/s);
    await photograph('new-leader');
  });

  it('does not present the jobs as fine without a leader', async () => {
    await directors.kill('d3');
    await text('.problems', 'jobs may be stuck');
    await text('#jobs', 'out of date');
    await text('#queues', 'jobs are not counted');
    const { problems, jobBacklogs } = await statusWhen(() => true);
    expect(problems.map(({ what }) => what).join()).to.include('jobs may be stuck');
    expect(jobBacklogs).to.equal(undefined);
    await photograph('no-leader');
  });
});

import { expect } from 'chai';
import { createGateway } from '../../../src/http/index.js';
import { Cluster, inProcesses, inThreads, type Logger, readiness, silentLogger } from '../../../src/index.js';
import { jobs } from '../../../src/jobs/index.js';
import { listSchedules, schedule } from '../../../src/schedule/index.js';
import { failedFetch, REFUSED, refusedConnection, THROWN } from '../../support/thrown-values.js';
import { Failing, failing, rates } from './cause-handlers.js';

const HANDLERS = new URL('./cause-handlers.js', import.meta.url);

/** Resolves `logged` with the first field `cause` of a warning or error. */
function causeLogger(): { logger: Logger; logged: Promise<unknown> } {
  const { promise, resolve } = Promise.withResolvers<unknown>();
  const note = (fields: object): void => {
    if ('cause' in fields) resolve(fields.cause);
  };
  return { logger: { ...silentLogger, warn: note, error: note }, logged: promise };
}

describe('the cause of a failure', () => {
  let cluster: Cluster;
  before(async () => {
    cluster = await Cluster.local({ workers: 0, services: [], logger: silentLogger });
  });
  after(() => cluster.close());
  afterEach(() => rates.setReady());

  for (const [where, services] of [
    ['the main thread', [failing, rates]],
    ['a pooled thread', [inThreads(Failing, HANDLERS, { threads: 1 })]],
    ['a pooled process', [inProcesses(Failing, HANDLERS, { processes: 1 })]],
  ] as const) {
    it(`in ${where} reaches a job's record and the log, but no HTTP client`, async () => {
      const { logger, logged } = causeLogger();
      await using worker = await cluster.addWorker({ services, logger: { ...logger, error: silentLogger.error } });
      const client = await cluster.client();
      const gateway = createGateway(client, { services: [Failing], logger: silentLogger });
      for (const method of ['fail', 'wrap']) {
        const request = { method: 'POST', headers: { 'content-type': 'application/json' }, body: '"aggregate"' };
        const reply = await gateway(new Request(`http://localhost/failing/${method}`, request));
        expect(reply.status).to.equal(500);
        expect(await reply.text()).not.to.include('ECONNREFUSED');
      }

      const causes: Record<string, unknown> = {};
      for (const name of Object.keys(THROWN)) {
        const job = await jobs(client).service(Failing).fail(name);
        await job.result().catch(() => undefined);
        const { error, attempts } = (await job.status())!;
        expect(error?.reason, name).to.equal('HANDLER_FAILED');
        expect(JSON.stringify(attempts), name).to.include('ECONNREFUSED');
        causes[name] = error?.cause;
      }
      expect(causes).to.include({ aggregate: REFUSED, fetch: 'fetch failed', object: 'ECONNREFUSED' });

      await client.service(Failing).becomeUnready();
      expect(await logged).to.equal(`fetch failed: ${REFUSED}`);
      expect(worker.notReady()).to.match(/rates: an error was reported$/);
    });
  }

  it('of a health check is logged, and is not in the reason', async () => {
    const { logger, logged } = causeLogger();
    const api = readiness('api', { check: () => Promise.reject(failedFetch()) });
    await using worker = await cluster.addWorker({ services: [api], logger });
    expect(await logged).to.equal(`fetch failed: ${REFUSED}`);
    expect(worker.notReady()).to.equal('api: the health check has failed');
  });

  it('of a scheduled run is logged and stored', async () => {
    const { logger, logged } = causeLogger();
    const report = schedule('report', { every: '1s' }, () => Promise.reject(refusedConnection()));
    await using worker = await cluster.addWorker({ services: [report], logger });
    expect(await logged).to.equal(REFUSED);
    await worker.drain();
    const [status] = await listSchedules((await cluster.client()).metadata);
    expect(status?.lastError?.message).to.equal(REFUSED);
  });

  describe('of a pooled process', () => {
    before(() => process.execArgv.push('--max-old-space-size=48'));
    after(() => process.execArgv.pop());

    it("is the heap limit only if it was reached, and the application's report settings take precedence", async () => {
      await using _worker = await cluster.addWorker({ services: [inProcesses(Failing, HANDLERS, { processes: 1 })] });
      const client = await cluster.client({ timeoutMs: 120_000 });
      expect(await client.service(Failing).readReport()).to.deep.equal([true, '', false]);
      const job = await jobs(client).service(Failing).fillHeap(undefined);
      const advice = /SIGABRT, because it reached the heap limit: .*--max-old-space-size/;
      expect(await job.result().catch(String)).to.match(advice);
      expect((await job.status())?.error?.cause).to.match(advice);

      const { abort, configureReports } = client.service(Failing);
      expect(await abort().catch(String))
        .to.include('SIGABRT, probably at the heap limit or after a fatal error')
        .and.not.to.include('reached the heap limit');
      expect(await configureReports('reports')).to.deep.equal(['reports', '', false]);
    });
  });
});

import { rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { expect } from 'chai';
import { loadServices } from '../../../src/cli/serving/load-services.js';
import { Cluster, type ClusterClient, implement, inProcesses, inThreads, silentLogger } from '../../../src/index.js';
import { SimulatedClock } from '../../../src/testing/index.js';
import { HandlerPools, isReadiness } from '../../../src/worker/index.js';
import { UnreadyCauses } from '../../../src/worker/readiness/causes.js';
import { temporaryDirectory } from '../../support/certs.js';
import { errorOf, until } from '../cluster/support.js';
import { Renderer } from './readiness-handlers.js';

const HANDLERS = new URL('./readiness-handlers.js', import.meta.url);
const POOLS = {
  thread: () => inThreads(Renderer, HANDLERS, { threads: 1 }),
  process: () => inProcesses(Renderer, HANDLERS, { processes: 1 }),
};

describe('the readiness of a pool', () => {
  let cluster: Cluster;
  let client: ClusterClient;
  const fileOf = (name: string) => join(process.env.READINESS_TEST_DIR!, name);
  const run = (task: 'render' | 'giveUp' | 'exit') =>
    client.service(Renderer).run(task, { waitForReady: true, timeoutMs: 100_000 });

  before(async () => {
    cluster = await Cluster.local({ workers: 0, services: [], logger: silentLogger });
    client = await cluster.client({ retry: { attemptsMax: 1 } });
  });

  beforeEach(() => {
    process.env.READINESS_TEST_DIR = temporaryDirectory();
  });

  afterEach(async () => {
    for (const worker of cluster.workers) await worker.close();
    await until(() => client.workers().length === 0);
  });

  after(async () => {
    await cluster.close();
  });

  for (const [kind, pool] of Object.entries(POOLS)) {
    it(`follows the health check and the declaration of a ${kind}, until that has exited`, async () => {
      writeFileSync(fileOf('crashed'), '');
      const token = 't'.repeat(20);
      const worker = await cluster.addWorker({ services: [pool()], http: { listen: '127.0.0.1:0', token } });
      const probe = async (authorization = ''): Promise<unknown> => {
        const response = await fetch(`http://${worker.httpAddress}/readyz`, { headers: { authorization } });
        return [response.status, await response.text()];
      };
      expect(await probe(`Bearer ${token}`)).to.deep.equal([503, 'browser: the health check has failed\n']);
      expect(await probe()).to.deep.equal([503, 'browser\n']);
      rmSync(fileOf('crashed'));
      expect(await run('giveUp')).to.equal('pool');
      expect(worker.notReady()).to.equal('browser: it has given up');
      writeFileSync(fileOf('exit'), '');
      expect(await run('render')).to.equal('pool');
      expect(worker.notReady()).to.equal(undefined);
    });
  }

  it('holds during an ordinary replacement, and ends when one fails, which moves the waiting call', async () => {
    const worker = await cluster.addWorker({ services: [POOLS.process()] });
    await errorOf(run('exit'));
    expect(worker.notReady()).to.equal(undefined);
    expect(await run('render')).to.equal('pool');
    expect(worker.stats().registration.registrations).to.equal(1);

    writeFileSync(fileOf('unloadable'), '');
    await errorOf(run('exit'));
    const waiting = run('render');
    await until(() => worker.notReady() === 'no process can load readiness-handlers.js');
    const other = await cluster.addWorker({ services: [implement(Renderer, { run: () => 'other' })] });
    expect(await waiting).to.equal('other');
    await other.drain();
    rmSync(fileOf('unloadable'));
    expect(await run('render')).to.equal('pool');
  });

  it('ends while every replacement exits right after it has loaded', async () => {
    const worker = await cluster.addWorker({ services: [POOLS.thread()] });
    for (const file of ['short-lived', 'exit']) writeFileSync(fileOf(file), '');
    await until(() => worker.notReady() === 'each new thread exits right after loading readiness-handlers.js');
    rmSync(fileOf('short-lived'));
    expect(await run('render')).to.equal('pool');
  });

  it('ends while a replacement is overdue', async () => {
    const [clock, causes] = [new SimulatedClock(), new UnreadyCauses()];
    const pools = new HandlerPools({ clock, logger: silentLogger }, causes);
    await pools.start([POOLS.thread()]);
    for (const file of ['slow', 'exit']) writeFileSync(fileOf(file), '');
    await until(() => clock.advance(10_000).then(() => causes.reason !== undefined));
    expect(causes.reason).to.match(/^no thread can load readiness-handlers.js within 30/);
    rmSync(fileOf('slow'));
    await until(() => causes.reason === undefined);
    await pools.close();
  });

  it('is checked where `flotilla worker --service` runs the handlers', async () => {
    const service = fileURLToPath(HANDLERS);
    expect((await loadServices({ service })).filter(isReadiness)).to.have.length(1);
    expect((await loadServices({ service, processes: 1 })).filter(isReadiness)).to.have.length(0);
  });
});

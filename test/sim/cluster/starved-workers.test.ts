import { expect } from 'chai';
import { formatAddress, type SocketAddress } from '../../../src/base/index.js';
import type { Director } from '../../../src/director/director.js';
import { Worker } from '../../../src/worker/index.js';
import { checkOptions } from '../../../src/worker/options.js';
import { reportContention } from '../../unit/base/time/contention.js';
import { directorOf, NO_TLS, SimulatedCluster } from './simulated-cluster.js';

async function started(seed: string, ratio: number) {
  const cluster = new SimulatedCluster(seed);
  const directors = await cluster.directors(3);
  const worker = cluster.gossipingWorker('w1', 3);
  reportContention(cluster.process(worker), ratio);
  const client = cluster.client();
  await cluster.until(() => client.registry.workerCount() === 1);
  const leaseAfter = async (ms: number) => {
    await cluster.clock.advance(ms);
    return client.workers()[0]?.leaseMs;
  };
  const pauseDirectors = async () => {
    for (const director of directors) cluster.pause(director);
    await cluster.clock.advance(5_000);
    for (const director of directors) cluster.resume(director);
  };
  return { leaseAfter, pauseDirectors };
}

class ContendedCluster extends SimulatedCluster {
  /** A worker that is starved from its start. */
  starvedWorker(seeds: readonly { address: SocketAddress }[], registerTimeoutMs?: number): Worker {
    const runtime = this.runtime('worker', 'w1');
    reportContention(runtime.clock);
    const join = seeds.map(({ address }) => formatAddress(address));
    const worker = Worker.assemble(checkOptions({ tls: NO_TLS, join, services: [], registerTimeoutMs }), runtime);
    this.endpoints.set(worker, runtime.endpoint);
    return worker;
  }
}

describe('a worker that waits for a core most of the time', () => {
  it('keeps the usual lease while directors answer in time', async () => {
    const { leaseAfter } = await started('quick', 20);
    expect(await leaseAfter(10_000)).to.equal(3_000);
  });

  it('gets a longer lease after a late answer, for a while', async () => {
    const { leaseAfter, pauseDirectors } = await started('late', 20);
    await pauseDirectors();
    expect(await leaseAfter(5_000)).to.equal(24_000);
    expect(await leaseAfter(120_000)).to.equal(3_000);
  });

  it('differs from other workers, whose lease a late answer does not change', async () => {
    const { leaseAfter, pauseDirectors } = await started('late', 1);
    await pauseDirectors();
    expect(await leaseAfter(5_000)).to.equal(3_000);
  });

  for (const index of [0, 1, 2]) {
    it(`registers and joins gossip although director ${index + 1} is paused`, async () => {
      const cluster = new ContendedCluster('paused');
      const directors = await cluster.directors(3);
      cluster.pause(directors[index] as Director);
      const worker = cluster.starvedWorker(directors);
      await cluster.until(() => worker.registered, 25_000);
      await cluster.clock.advance(1_000);
      expect((await worker.membership())?.liveCount).to.be.at.least(3);
    });
  }

  it('starts if `join` lists only workers', async () => {
    const cluster = new ContendedCluster('workers');
    await cluster.directors(3);
    const others = ['a', 'b'].map((id) => cluster.gossipingWorker(id, 3));
    await cluster.clock.advance(3_000);
    const worker = cluster.starvedWorker(others);
    await cluster.run(worker.ready(5_000));
    expect(worker.registered).to.equal(true);
  });

  for (const other of ['dead', 'cut off']) {
    for (const index of [0, 1, 2]) {
      it(`starts if \`join\` lists a worker and director ${index + 1}, which is ${other}`, async () => {
        const cluster = new ContendedCluster('mixed');
        const directors = await cluster.directors(3);
        const seed = cluster.gossipingWorker('a', 3);
        await cluster.clock.advance(2_000);
        const [lost] = directors.splice(index, 1) as [Director];
        if (other === 'dead') cluster.kill(lost);
        else for (const { address } of directors) cluster.network.cut(address, lost.address);
        await cluster.clock.advance(6_000);
        const worker = cluster.starvedWorker([lost, seed]);
        await cluster.run(worker.ready(10_000));
        expect(worker.registered).to.equal(true);
      });
    }
  }

  it('reports its starvation as a metric', () => {
    const worker = new ContendedCluster('metric').starvedWorker([{ address: { host: '127.0.0.1', port: 1 } }]);
    const metric = worker.metrics().find(({ name }) => name === 'cpu_starvation_factor');
    expect(metric?.samples.map(({ value }) => value)).to.deep.equal([8]);
  });

  it('joins gossip without a quorum, if the program does not wait for the registration', async () => {
    const cluster = new ContendedCluster('no quorum');
    const directors = await cluster.directors(3);
    await cluster.clock.advance(2_000);
    for (const director of directors.slice(1)) cluster.kill(director);
    const worker = cluster.starvedWorker(directors, 0);
    expect((await cluster.run(worker.membership(), 15_000))?.id).to.equal('w1');
  });

  it('keeps its lease when its director is cut off from the others', async () => {
    const cluster = new ContendedCluster('cut');
    const directors = await cluster.directors(3);
    const worker = cluster.starvedWorker(directors);
    await cluster.clock.advance(5_000);
    const own = directorOf(worker, directors);
    for (const other of directors) if (other !== own) cluster.network.cut(other.address, own.address);
    await cluster.clock.advance(15_000);
    expect([worker.registered, worker.stats().registration.registrations]).to.deep.equal([true, 1]);
  });

  it('needs one handshake to register at slow directors', async () => {
    const cluster = new ContendedCluster('slow');
    const directors = await cluster.directors(3);
    for (const director of directors) cluster.pause(director);
    const worker = cluster.starvedWorker(directors);
    await cluster.clock.advance(4_000);
    for (const director of directors) cluster.resume(director);
    await cluster.until(() => worker.registered);
    expect(worker.stats().endpoint.connectionsOpened).to.equal(1);
  });
});

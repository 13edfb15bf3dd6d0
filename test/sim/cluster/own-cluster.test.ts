import { expect } from 'chai';
import { formatAddress, type Logger, silentLogger } from '../../../src/base/index.js';
import { assembleClient, commonParts } from '../../../src/client/assemble.js';
import { ClusterClient } from '../../../src/client/cluster-client.js';
import { checkOptions as checkClient } from '../../../src/client/options.js';
import { directorDependencies } from '../../../src/director/dependencies.js';
import { Director } from '../../../src/director/director.js';
import { checkOptions } from '../../../src/director/options.js';
import { volatileStorage } from '../../../src/director/storage.js';
import { anyDirectorAt } from '../../../src/discovery/index.js';
import { jobs } from '../../../src/jobs/index.js';
import { NodeService } from '../../../src/node/index.js';
import { methodRef } from '../../../src/rpc/index.js';
import { MemoryLogStore, MemorySnapshotStore } from '../../../src/storage/index.js';
import { jobCluster, Work } from '../jobs/job-cluster.js';
import { directorAddress, ids, NO_TLS, registrationOf, SimulatedCluster } from './simulated-cluster.js';

class TwoClusters extends SimulatedCluster {
  /** A client that is configured with the addresses of `d1` to `d3`. */
  async clientOfAll(): Promise<ClusterClient> {
    const directors = [1, 2, 3].map((number) => formatAddress(directorAddress(number)));
    const runtime = this.runtime('client', 'new');
    const parts = commonParts(checkClient({ tls: NO_TLS, directors }), runtime);
    const client = ClusterClient.assemble(assembleClient({ ...parts, interceptors: [], warmMax: 0, slowStartMs: 0 }));
    this.endpoints.set(client, runtime.endpoint);
    await this.run(client.begin(5_000));
    return client;
  }

  /** The only director of another cluster, with the id and at the address of `d${number}`. Call its `begin` to start it. */
  async stranger(number: number): Promise<Director> {
    const runtime = this.runtime('director', `d${number}`, directorAddress(number));
    const options = checkOptions({
      tls: NO_TLS,
      listen: formatAddress(directorAddress(number)),
      advertise: 'other-cluster:7400',
    });
    const storage = volatileStorage(() => ({ store: new MemoryLogStore(), snapshots: new MemorySnapshotStore() }));
    const director = Director.assemble(await directorDependencies(options, runtime, storage));
    this.endpoints.set(director, runtime.endpoint);
    return director;
  }
}

/** Three directors, and a client and a worker that are configured only with `d1`. */
async function start(seed: string) {
  const cluster = new TwoClusters(seed);
  const directors = await cluster.directors(3);
  const warnings: string[] = [];
  const logger: Logger = { ...silentLogger, warn: (_, message) => void warnings.push(message) };
  cluster.logger = logger;
  const [client, worker] = [cluster.client(), cluster.worker('w1')];
  cluster.logger = silentLogger;
  await cluster.run(Promise.all([worker.ready(10_000), client.metadata.put('cluster', 'own')]));
  await cluster.until(() => client.registry.workers().length === 1);
  const replace = async (number: number) => {
    cluster.kill(directors[number - 1]!);
    const stranger = await cluster.stranger(number);
    await cluster.run(stranger.begin());
    await cluster.run(stranger.metadata.put('cluster', 'other'));
    return stranger;
  };
  const read = () =>
    cluster.run(
      client.metadata.get('cluster', { consistency: 'eventual', timeoutMs: 8_000 }).then(
        (entry) => entry?.text(),
        () => 'no answer',
      ),
    );
  const moves = () => warnings.filter((message) => message.startsWith('moved to another cluster')).length;
  return { cluster, directors, client, worker, warnings, replace, read, moves };
}

describe('a node that reaches a director of another cluster', () => {
  it('never moves to an address that it has only learned', async () => {
    const { cluster, directors, client, warnings, replace, read, moves } = await start('learned');
    const stranger = await replace(3);
    cluster.kill(directors[0]!);
    cluster.kill(directors[1]!);
    client.metadata.put('stray', '1').catch(() => undefined);
    await cluster.clock.advance(20_000);
    expect(await read()).to.equal('no answer');
    expect(stranger.workers()).to.deep.equal([]);
    expect(await cluster.run(stranger.metadata.get('stray'))).to.equal(undefined);
    expect(moves()).to.equal(0);
    expect(warnings.filter((message) => message === 'a director belongs to another cluster')).to.have.length(2);
  });

  it('stays in its cluster although the other has its only configured address', async () => {
    const { cluster, directors, replace, read, moves } = await start('configured');
    const stranger = await replace(1);
    await cluster.clock.advance(15_000);
    expect(await read()).to.equal('own');
    expect(ids(directors[1]!.workers())).to.deep.equal(['w1']);
    expect(stranger.workers()).to.deep.equal([]);
    expect(moves()).to.equal(0);
  });

  it('stays while a director of its own answers without a leader, and moves when that has stopped', async () => {
    const { cluster, directors, client, worker, replace, read, moves } = await start('leaderless');
    cluster.kill(directors[1]!);
    const stranger = await replace(1);
    await cluster.clock.advance(20_000);
    expect(await read()).not.to.equal('other');
    expect(moves()).to.equal(0);

    cluster.kill(directors[2]!);
    await cluster.until(() => moves() === 2 && stranger.workers().length === 1, 20_000);
    expect(await read()).to.equal('other');
    await cluster.run(client.metadata.put('key', 'value'));
    expect(registrationOf(worker).directors.clusterId).to.equal(stranger.clusterId);
    await cluster.clock.advance(10_000);
    expect(moves()).to.equal(2);
  });

  it('stays while the directors of its own are connected, but too slow to answer', async () => {
    const { cluster, directors, replace, moves } = await start('slow');
    for (const director of directors) {
      const { registry } = (director as unknown as { implementations: { registry: { handlers: object } } })
        .implementations;
      Object.assign(registry.handlers, { ready: () => new Promise(() => undefined) });
    }
    await replace(1);
    await cluster.clock.advance(20_000);
    expect(moves()).to.equal(0);
  });

  it('leaves a director that enters another cluster after the connection was made', async () => {
    const { cluster, directors, client, moves } = await start('late');
    cluster.kill(directors[2]!);
    const stranger = await cluster.stranger(3);
    cluster.kill(directors[0]!);
    cluster.kill(directors[1]!);
    await cluster.until(() => [...cluster.endpoint(stranger).connections()].length >= 2);
    await cluster.clock.advance(100);
    await cluster.run(stranger.begin());
    client.metadata.put('stray', '1').catch(() => undefined);
    await cluster.clock.advance(10_000);
    expect(stranger.workers()).to.deep.equal([]);
    expect(await cluster.run(stranger.metadata.get('stray'))).to.equal(undefined);
    expect(moves()).to.equal(0);
  });

  it('learns its cluster from a director that was still starting when it connected', async () => {
    const cluster = new TwoClusters('starting');
    const director = await cluster.stranger(1);
    const worker = cluster.worker('w1');
    await cluster.clock.advance(500);
    await cluster.run(Promise.all([director.begin(), worker.ready(10_000)]));
    expect(registrationOf(worker).directors.clusterId).to.equal(director.clusterId);
  });

  it('ends the calls on its silent connection to that address', async () => {
    const cluster = new TwoClusters('silent', {}, undefined, { resets: false });
    const director = await cluster.director();
    const worker = cluster.worker('w1');
    await cluster.run(worker.ready(10_000));
    const { channels } = registrationOf(worker).directors;
    cluster.kill(director);
    await cluster.run((await cluster.stranger(1)).begin());
    const startMs = cluster.clock.nowMs();
    const ping = channels.ask(
      anyDirectorAt(director.address),
      methodRef(NodeService, 'ping'),
      {},
      { waitForReady: false },
    );
    await cluster.run(ping.catch(() => undefined));
    expect(cluster.clock.nowMs() - startMs).to.be.below(1_500);
  });

  it('also moves if it uses only the key-value store', async () => {
    const { cluster, directors, replace } = await start('keys');
    const { metadata } = cluster.directorClient();
    expect((await cluster.run(metadata.get('cluster')))?.text()).to.equal('own');
    cluster.kill(directors[1]!);
    cluster.kill(directors[2]!);
    await replace(1);
    expect((await cluster.run(metadata.get('cluster')))?.text()).to.equal('other');
  });
});

describe('a new client with three addresses', () => {
  const CLIENTS = 8;

  it('connects to one director if its cluster lists them', async () => {
    const { cluster } = await start('healthy');
    expect([...cluster.endpoint(await cluster.clientOfAll()).connections()]).to.have.length(1);
  });

  it('joins the cluster that has two of them', async () => {
    const { cluster, replace } = await start('majority');
    await replace(1);
    await cluster.clock.advance(3_000);
    for (let count = 0; count < CLIENTS; count += 1) {
      const { metadata } = await cluster.clientOfAll();
      expect((await cluster.run(metadata.get('cluster')))?.text()).to.equal('own');
    }
  });

  it('gets the workers from the only director that still runs', async () => {
    const { cluster, directors } = await start('survivor');
    await cluster.until(() => directors[2]!.workers().length === 1);
    cluster.kill(directors[0]!);
    cluster.kill(directors[1]!);
    await cluster.clock.advance(4_000);
    for (let count = 0; count < CLIENTS; count += 1) {
      expect(ids((await cluster.clientOfAll()).registry.workers())).to.deep.equal(['w1']);
    }
  });
});

describe('a follower whose leader is replaced by a director of another cluster, with the same id', () => {
  it('passes no request on to it', async () => {
    const { cluster, directors, leader, run, kill } = await jobCluster('forwarding', 3);
    const lost = leader()!;
    const follower = directors.find((director) => director !== lost)!;
    const client = cluster.client('c2', directors.indexOf(follower) + 1);
    const job = await run(jobs(client).service(Work).once({}));
    kill(lost);
    const stranger = await TwoClusters.prototype.stranger.call(cluster, directors.indexOf(lost) + 1);
    await run(stranger.begin());
    // The follower redials its leader before an election.
    for (const connection of [...cluster.endpoint(follower).connections()]) {
      if (connection.remote.port === lost.address.port) connection.close(0, 'reconnect');
    }
    await cluster.clock.advance(100);
    const requests = [job.status(), follower.metadata.put('key', 'value')];
    const [status] = await run(Promise.all(requests));
    expect(status).to.include({ id: job.id, state: 'waiting' });
  });
});

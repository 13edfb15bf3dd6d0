import { expect } from 'chai';
import { formatAddress } from '../../../src/base/index.js';
import { directorDependencies } from '../../../src/director/dependencies.js';
import { checkOptions } from '../../../src/director/options.js';
import { volatileStorage } from '../../../src/director/storage.js';
import { Director, defineService, implement, unary, type Worker } from '../../../src/index.js';
import { MemoryLogStore, MemorySnapshotStore } from '../../../src/storage/index.js';
import { directorAddress, NO_TLS, SimulatedCluster } from './simulated-cluster.js';

const Shop = defineService('shop', { who: unary<undefined, string>() });
const ADDRESS = { host: '127.0.0.1', port: 9_001 };

class TwoClusters extends SimulatedCluster {
  /** The only director `d2` of cluster B. */
  async secondDirector(): Promise<Director> {
    const listen = formatAddress(directorAddress(2));
    const options = checkOptions({ tls: NO_TLS, listen, peers: [`d2=${listen}`] });
    const storage = volatileStorage(() => ({ store: new MemoryLogStore(), snapshots: new MemorySnapshotStore() }));
    return Director.assemble(
      await directorDependencies(options, this.runtime('director', 'd2', directorAddress(2)), storage),
    );
  }
}

/** A client of cluster A, which has the director `d1` and the worker `w1`. `served` names the workers that have run a call. */
async function start() {
  const cluster = new TwoClusters('foreign worker');
  const director = await cluster.director();
  const served: string[] = [];
  function worker(name: string, directorNumber = 1): Worker {
    const who = (): string => served[served.push(name) - 1]!;
    return cluster.worker('w1', [implement(Shop, { who })], ADDRESS, directorNumber);
  }
  const first = worker('first');
  const client = cluster.client();
  await cluster.clock.advance(1_000);
  return {
    cluster,
    director,
    client,
    first,
    served,
    worker,
    kill(node: object): void {
      cluster.kill(node);
      cluster.process(node).kill();
    },
    /** Makes a call every second, and returns their errors. */
    async callFor(seconds: number) {
      const outcomes: Promise<unknown>[] = [];
      for (let second = 0; second < seconds; second += 1) {
        outcomes.push(
          client
            .service(Shop)
            .who(undefined, { timeoutMs: 1_000 })
            .catch((error) => error),
        );
        await cluster.clock.advance(1_000);
      }
      return await cluster.run(Promise.all(outcomes));
    },
  };
}

describe('another process with the id and the address of a worker', () => {
  for (const isDirectorDown of [false, true]) {
    it(`gets no calls if it is in another cluster, with the client's director ${isDirectorDown ? 'down' : 'up'}`, async () => {
      const { cluster, director, first, served, worker, kill, callFor } = await start();
      await cluster.run((await cluster.secondDirector()).begin());
      if (isDirectorDown) kill(director);
      kill(first);
      const foreign = worker('foreign', 2);
      await cluster.clock.advance(isDirectorDown ? 30_000 : 0);
      const errors = await callFor(30);
      expect([foreign.registered, served]).to.deep.equal([true, []]);
      expect(errors.at(-1)).to.include({ maybeExecuted: false });
    });
  }

  it("gets calls if it is in the client's cluster, although the client reaches no director", async () => {
    const { cluster, director, client, first, worker, kill, callFor } = await start();
    cluster.network.cut(cluster.endpoint(client).address, director.address);
    kill(first);
    worker('restarted');
    expect((await callFor(30)).at(-1)).to.equal('restarted');
  });
});

describe('a worker in another history than its client', () => {
  for (const late of ['client', 'worker'] as const) {
    it(`accepts new connections while the ${late} has not switched`, async () => {
      const { cluster, director, client, first, kill, callFor } = await start();
      const [atClient, atWorker] = [cluster.endpoint(client).address, first.address];
      cluster.network.cut(late === 'client' ? atClient : atWorker, director.address);
      kill(director);
      await cluster.director();
      cluster.network.cut(atClient, atWorker);
      await callFor(40);
      cluster.network.heal(atClient, atWorker);
      expect((await callFor(70)).at(-1)).to.equal('first');
    });
  }
});

import { expect } from 'chai';
import { formatAddress, silentLogger } from '../../../src/base/index.js';
import { type Director, defineService, implement, unary } from '../../../src/index.js';
import { testIdentity } from '../../../src/testing/index.js';
import { rejects } from '../../support/rejects.js';
import { directorAddress, ids, SimulatedCluster } from './simulated-cluster.js';

const Echo = defineService('echo', { say: unary<string, string>(), single: unary<number, string>({ concurrency: 1 }) });

/** A director, the backup of its empty store, and the means to replace it while everything else keeps running. */
async function start() {
  const cluster = new SimulatedCluster('new history');
  const warnings: { readonly message: string; readonly noLongerDenied?: string[] }[] = [];
  const warn = (fields: object, message: string) => void warnings.push({ message, ...fields });
  const logger = { ...silentLogger, warn, child: () => logger };
  cluster.logger = logger;
  let director = await cluster.director();
  const operator = cluster.client('operator');
  const backup = await cluster.backup(operator);
  async function restore(): Promise<Director> {
    cluster.kill(director);
    cluster.process(director).kill();
    director = await cluster.restored(backup);
    await cluster.run(director.begin());
    return director;
  }
  const single = (ms: number) => new Promise<string>((resolve) => cluster.clock.setTimer(ms, () => resolve('')));
  return {
    cluster,
    operator,
    restore,
    services: [implement(Echo, { say: (text) => text, single })],
    ruleWarnings: () => warnings.filter(({ message }) => message.includes('repeat the grants and revocations')),
    run: <T>(promise: Promise<T>) => cluster.run(promise),
    advance: (ms: number) => cluster.clock.advance(ms),
  };
}

describe('at a new history', () => {
  it('a worker registers again, and calls continue throughout', async () => {
    const { cluster, services, restore, run, advance } = await start();
    const worker = cluster.worker('w1', services);
    const client = cluster.client();
    await advance(1_000);
    await restore();
    for (let step = 0; step < 80; step += 1) {
      expect(await run(client.service(Echo).say('hi', { timeoutMs: 100 }))).to.equal('hi');
      await advance(250);
    }
    const late = cluster.client('late');
    await run(late.begin(10_000));
    expect([ids(late.workers()), ids(client.workers()), worker.notReady()]).to.deep.equal([['w1'], ['w1'], undefined]);
  });

  it("a client's table drops the former workers, and follows changes at lower revisions", async () => {
    const { cluster, operator, restore, run, advance } = await start();
    for (let key = 0; key < 50; key += 1) await run(operator.metadata.put(`key${key}`, ''));
    const gone = cluster.worker('gone');
    const registry = cluster.registry();
    await cluster.until(() => registry.workerCount() === 1);
    cluster.kill(gone);
    await restore();
    await advance(30_000);
    cluster.worker('new');
    await advance(1_000);
    expect(ids(registry.workers())).to.deep.equal(['new']);
  });

  it('a client reports its queue to the new director, which a DirectorClient reaches too', async () => {
    const { cluster, services, restore, run, advance } = await start();
    cluster.worker('w1', services);
    const [client, directors] = [cluster.client(), cluster.directorClient('operator')];
    const address = formatAddress(directorAddress(1));
    const status = () => run(directors.status(address, { timeoutMs: 5_000 }));
    await advance(1_000);
    for (const _ of [1, 2, 3])
      client
        .service(Echo)
        .single(1e6, { timeoutMs: 0 })
        .catch(() => undefined);
    const before = await status();
    await run(directors.metadata.put('a', 'old'));
    await run(directors.admin(address).setAccess('client:other', []));
    await restore();
    await advance(40_000);
    const after = await status();
    expect(after.clusterId).to.not.equal(before.clusterId);
    expect(after.queues?.map(({ method, waiting }) => `${method} ${waiting}`)).to.deep.equal(['echo.single 2']);
    expect(await run(directors.metadata.get('a'))).to.equal(undefined);
    await run(directors.admin(address).setAccess('client:other', []));
    expect((await run(directors.members({ timeoutMs: 5_000 }))).map(({ id }) => id)).to.include('w1');
  });

  it('a worker gets the new key for its session tickets', async () => {
    const { cluster, restore, advance } = await start();
    const endpoint = cluster.endpoint(cluster.worker('w1'));
    const keys = new Set<string>();
    const setTicketKey = endpoint.setTicketKey.bind(endpoint);
    endpoint.setTicketKey = (key) => {
      keys.add(Buffer.from(key).toString('hex'));
      setTicketKey(key);
    };
    await advance(10_000);
    await restore();
    await advance(20_000);
    expect(keys.size).to.equal(2);
  });

  describe('the restored rules and deny list apply', () => {
    const { fingerprint } = testIdentity('client', 'stolen');

    it('and workers and clients name the certificates that are no longer denied', async () => {
      const { cluster, operator, restore, ruleWarnings, run, advance } = await start();
      const [worker, registry] = [cluster.worker('w1'), cluster.registry()];
      await run(operator.admin.denyCertificate(fingerprint));
      await advance(1_000);
      expect([cluster.deniedBy(worker), cluster.deniedBy(registry)]).to.deep.equal([[fingerprint], [fingerprint]]);
      await restore();
      await advance(30_000);
      expect([cluster.deniedBy(worker), cluster.deniedBy(registry)]).to.deep.equal([[], []]);
      await run(operator.admin.setAccess('client:other', []));
      await advance(1_000);
      expect(ruleWarnings().map(({ noLongerDenied }) => noLongerDenied)).to.deep.equal([[fingerprint], [fingerprint]]);
    });

    it('and a worker warns if a rule differs, but not otherwise', async () => {
      const { cluster, operator, services, restore, ruleWarnings, run, advance } = await start();
      cluster.worker('w1', services);
      const echo = cluster.client().service(Echo);
      await run(operator.admin.setAccess('client:c1', []));
      await advance(1_000);
      await rejects(run(echo.say('')), /call:echo.say/);
      for (const _ of ['differs', 'is the same']) {
        await restore();
        await advance(30_000);
        expect([await run(echo.say('hi')), ruleWarnings().length]).to.deep.equal(['hi', 1]);
      }
      expect(ruleWarnings()[0]).to.not.have.property('noLongerDenied');
    });
  });

  describe('gossip', () => {
    async function startGossip() {
      const sim = await start();
      const workers = ['w1', 'w2', 'gone'].map((id) => sim.cluster.gossipingWorker(id, 1));
      await sim.advance(5_000);
      return { ...sim, workers, membership: (await sim.run(workers[0]!.membership()))! };
    }

    it('continues with the new keys and the same listeners, and carries no former member over', async () => {
      const { cluster, workers, membership, restore, run, advance } = await startGossip();
      const events: string[] = [];
      for (const type of ['left', 'joined'] as const)
        membership.on(type, ({ member }) => events.push(`${member.id} ${type}`));
      membership.setTags({ own: 'tag' });
      cluster.kill(workers[2]!);
      const director = await restore();
      await advance(30_000);
      const seen = (await run(director.membership()))!;
      for (const view of [seen, membership]) {
        expect(view.members().map(({ id, state }) => `${id} ${state}`)).to.have.members([
          'd1 alive',
          'w1 alive',
          'w2 alive',
        ]);
      }
      expect(seen.member(membership.id)?.tags).to.deep.equal({ own: 'tag' });
      expect(membership.keyring.keys()).to.deep.equal(seen.keyring.keys());
      expect(membership.member(seen.id)?.missedProbes).to.equal(0);
      expect(events).to.have.members(['d1 left', 'w2 left', 'gone left', 'd1 joined', 'w2 joined']);
    });

    it('ends the suspicion of a partition among the former members', async () => {
      const { cluster, workers, membership, restore, advance } = await startGossip();
      const events: string[] = [];
      membership.on('partitionHealed', ({ type }) => events.push(type));
      for (const worker of workers.slice(1)) cluster.kill(worker);
      cluster.network.cut(workers[0]!.address, directorAddress(1));
      await cluster.until(() => membership.isPartitionSuspected);
      await restore();
      cluster.network.heal(workers[0]!.address, directorAddress(1));
      await advance(30_000);
      expect([membership.isPartitionSuspected, events]).to.deep.equal([false, ['partitionHealed']]);
    });

    it('keeps its members when only the keys rotate', async () => {
      const { operator, membership, run, advance } = await startGossip();
      const [before, events] = [membership.keyring.keys(), [] as string[]];
      membership.onEvent(({ type }) => events.push(type));
      await run(operator.admin.rotateGossipKeys());
      await advance(10_000);
      expect(membership.keyring.keys()).to.not.deep.equal(before);
      expect(events).to.deep.equal([]);
    });

    it('is not joined again by a worker that has left it', async () => {
      const { membership, restore, run, advance } = await startGossip();
      await run(membership.leave());
      const director = await restore();
      await advance(30_000);
      expect(ids((await run(director.membership()))!.members())).to.deep.equal(['d1', 'gone', 'w2']);
    });
  });
});

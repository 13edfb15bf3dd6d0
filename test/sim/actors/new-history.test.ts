import { expect } from 'chai';
import type { ActorStore } from '../../../src/actors/index.js';
import { Prng, RpcError } from '../../../src/base/index.js';
import { Metadata, MetadataLease } from '../../../src/metadata/index.js';
import { replace } from '../mutation.js';
import { Database } from './journal.js';
import { Scripted, ScriptedCluster, type ScriptedOptions } from './scripted.js';

describe('actors in a new history', () => {
  const KEYS = Array.from({ length: 12 }, (_, index) => `key-${index}`);
  /** A test that passes with this lease does not depend on its expiry. */
  const LONG = { state: () => 'initial', leaseMs: 600_000 };

  class Cluster extends ScriptedCluster<string> {
    saveAll(state: string): Promise<unknown> {
      return this.run(Promise.all(KEYS.map((key) => this.call(key, (actor) => actor.save(state)))));
    }

    /** The different states of all actors. */
    async states(timeoutMs = 1_000): Promise<unknown[]> {
      const calls = KEYS.map((key) => Scripted.at(this.operator, key).get(undefined, { timeoutMs }));
      return [...new Set(await this.run(Promise.all(calls)))];
    }

    /** Kills the director and starts one from the backup. Resolves when the nodes have had the time to reach it. */
    async restore(backup: readonly Uint8Array[], unreachableFrom: readonly object[] = []): Promise<() => void> {
      this.crash(this.nodes[0]!);
      const director = await this.restored(backup);
      this.nodes = [director];
      const heal = this.isolate(director, unreachableFrom);
      await this.run(director.begin());
      await this.pass(SWITCH_MS);
      return heal;
    }
  }
  const SWITCH_MS = 4_000;

  /** The backup has the state `backed up` for all actors, which then save `lost`. */
  async function start(workers: number, options: ScriptedOptions<string> = LONG) {
    const cluster = await new Cluster('new history').start(workers, options);
    await cluster.saveAll('backed up');
    const backup = await cluster.backup(cluster.operator);
    await cluster.saveAll('lost');
    return { cluster, backup };
  }

  it('answer from the restored state, also those of a worker that has joined since the backup', async () => {
    const { cluster, backup } = await start(2);
    cluster.worker('w3', [cluster.actors(LONG)]);
    await cluster.pass(500);
    await cluster.saveAll('lost');
    await cluster.restore(backup);
    expect(await cluster.states()).to.deep.equal(['backed up']);
    expect([...new Set((await cluster.owners('scripted')).values())]).to.have.members(['w1', 'w2', 'w3']);
    expect(cluster.errors).to.deep.equal([]);
  });

  it('take over the restored claims of a worker that is gone when those expire', async () => {
    const { cluster, backup } = await start(2, { state: () => 'initial' });
    await cluster.run(cluster.workers[0]!.drain());
    await cluster.restore(backup);
    expect(await cluster.states(3_000)).to.deep.equal(['backed up']);
  });

  it('fail a running call, whose handler cannot save under the restored claim', async () => {
    const { cluster, backup } = await start(1);
    const { metadata } = await cluster.run(cluster.workers[0]!.client());
    const { lost } = await cluster.run(metadata.lease(LONG.leaseMs));
    const saved = Promise.withResolvers<unknown>();
    const call = cluster.call('key-0', async (actor) => {
      // It continues at the earliest moment, before its actor has been deactivated.
      await new Promise((resolve) => lost.addEventListener('abort', resolve));
      saved.resolve(actor.save('lost').catch(({ reason }: RpcError) => reason));
    });
    const failed = call.catch(({ reason }: RpcError) => reason);
    await cluster.pass(100);
    // Otherwise the revocation of the lease deletes the restored claim before the save arrives.
    const restore = replace(MetadataLease.prototype, 'revoke', () => cluster.sleep(500));
    await cluster.restore(backup).finally(restore);
    expect(await cluster.run(Promise.all([failed, saved.promise]))).to.deep.equal(['ACTOR_LOST', 'ACTOR_LOST']);
    expect(await cluster.states()).to.deep.equal(['backed up']);
  });

  it('do not complete a save that was waiting for the former director', async () => {
    const { cluster, backup } = await start(1);
    cluster.pause(cluster.nodes[0]!);
    const failed = cluster.call('key-0', (actor) => actor.save('lost')).catch(({ reason }: RpcError) => reason);
    await cluster.pass(100);
    await cluster.restore(backup);
    expect(await cluster.run(failed)).to.equal('ACTOR_LOST');
    expect(await cluster.states()).to.deep.equal(['backed up']);
  });

  it('end their streams', async () => {
    const { cluster, backup } = await start(1);
    const ended = cluster.read('key-0', (actor) => actor.changes()).catch(({ reason }: RpcError) => reason);
    await cluster.pass(100);
    await cluster.restore(backup);
    expect(await cluster.run(ended)).to.equal('ACTOR_LOST');
  });

  it('serve a client that has not reached the new director', async () => {
    const { cluster, backup } = await start(2);
    await cluster.restore(backup, [cluster.operator]);
    expect(await cluster.states()).to.deep.equal(['backed up']);
  });

  it('are not called at their former owner by a client that is in the new history before that worker', async () => {
    const { cluster, backup } = await start(1);
    const late = cluster.worker('w2', [cluster.actors(LONG)]);
    await cluster.pass(500);
    await cluster.saveAll('lost');
    await cluster.restore(backup, [late]);
    await cluster.pass(30_000);
    expect(await cluster.states()).to.deep.equal(['backed up']);
  });

  it('keep the states of a custom store, which accepts their new tokens', async () => {
    let store: ActorStore | undefined;
    const delegate: ActorStore = { load: (...all) => store!.load(...all), save: (...all) => store!.save(...all) };
    const cluster = await new Cluster('custom store').start(1, { ...LONG, store: delegate });
    store = new Database(cluster.clock, new Prng(1)).storeFor(() => cluster.process(cluster.operator));
    const backup = await cluster.backup(cluster.operator);
    for (let count = 0; count < 50; count += 1) await cluster.run(cluster.operator.metadata.put('other', ''));
    cluster.worker('w2', [cluster.actors({ ...LONG, store: delegate })]);
    await cluster.pass(500);
    await cluster.saveAll('before');
    await cluster.restore(backup);
    expect(await cluster.states()).to.deep.equal(['before']);
    await cluster.saveAll('after');
    expect(await cluster.states()).to.deep.equal(['after']);
  });

  it('do not use the owners of the former history with a lease of the new one', async () => {
    const { cluster, backup } = await start(1);
    const granting = Promise.withResolvers<void>();
    const { lease } = Metadata.prototype;
    const restore = replace(Metadata.prototype, 'lease', async function (this: Metadata, ttlMs: number) {
      await granting.promise;
      return await lease.call(this, ttlMs);
    });
    cluster.worker('w2', [cluster.actors(LONG)]);
    await cluster.pass(500).finally(restore);
    await cluster.restore(backup);
    granting.resolve();
    await cluster.pass(500);
    expect(
      cluster
        .warningsWith('cannot serve actors')
        .filter((fields) => /read the state again/.test(JSON.stringify(fields))),
    ).to.deep.equal([]);
    expect(new Set((await cluster.owners('scripted')).values()).size).to.equal(2);
  });
});

describe('a worker that serves actors', () => {
  for (const reason of ['KV_COMPACTED', 'KV_LEASE_UNKNOWN'] as const) {
    it(`lets calls wait for its next membership after ${reason}`, async () => {
      const cluster = new ScriptedCluster<number>('lost membership');
      const actors = cluster.actors({ state: () => 0 });
      await cluster.begin(1, [actors]);
      const restore = replace(Metadata.prototype, 'txn', () => Promise.reject(RpcError.of(reason, 'it is gone')));
      cluster.worker('w1', [actors]);
      await cluster.pass(500);
      cluster.clock.setTimer(500, restore);
      expect(await cluster.stateOf('a').finally(restore)).to.equal(0);
    });
  }
});

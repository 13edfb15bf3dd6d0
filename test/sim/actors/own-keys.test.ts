import { expect } from 'chai';
import { defineActor, implementActor } from '../../../src/actors/index.js';
import { jobs } from '../../../src/jobs/index.js';
import { unary } from '../../../src/rpc/index.js';
import { listSchedules, schedule } from '../../../src/schedule/index.js';
import { rejects } from '../../support/rejects.js';
import { ActorCluster } from './actor-cluster.js';

const Account = defineActor('account', { deposit: unary<number, number>() });
const accounts = implementActor(Account, {
  state: () => 0,
  handlers: { deposit: (actor, amount) => actor.save(actor.state + amount).then(() => actor.state) },
});
const STATE = 'flotilla/actors/account/state/ann';
const ORDINARY = ['a', 'flotilla', 'flotilla0', 'z'];

/** A cluster with a balance of 500, a schedule that has run, a held lock and some ordinary keys. */
async function start(rules: Record<string, readonly string[]> = {}) {
  let runs = 0;
  const services = [accounts, schedule('job', { every: '1s' }, () => void runs++)];
  const cluster = new ActorCluster('own');
  await cluster.begin(1, services);
  for (const [who, rights] of Object.entries(rules)) await cluster.run(cluster.operator.admin.setAccess(who, rights));
  cluster.worker('w1', services);
  await cluster.until(() => runs >= 1);
  const client = cluster.client();
  await cluster.until(() => client.workers().length > 0);
  expect(await cluster.run(Account.at(client, 'ann').deposit(500))).to.equal(500);
  const lock = await cluster.run(cluster.client('holder').metadata.lock('ledger'));
  for (const key of ORDINARY) await cluster.run(client.metadata.put(key, 'x'));
  return { cluster, client, metadata: client.metadata, lock };
}

const keysOf = (entries: readonly { readonly key: string }[]): string[] => entries.map(({ key }) => key);

describe('Flotilla’s own keys', () => {
  it('are skipped by the reads, watches and deletes of wider ranges, even those of the operator', async () => {
    const { cluster, client, lock } = await start();
    for (const { metadata } of [client, cluster.operator]) {
      const all = { prefix: '' };
      for (const key of ORDINARY) await cluster.run(metadata.put(key, 'x'));
      expect(keysOf((await cluster.run(metadata.range(all))).items)).to.deep.equal(ORDINARY);
      expect(await cluster.run(metadata.count(all))).to.equal(ORDINARY.length);
      const { deleted, previous } = await cluster.run(metadata.delete(all, { returnPrevious: true }));
      expect([deleted, keysOf(previous)]).to.deep.equal([ORDINARY.length, ORDINARY]);
      const watched = async (): Promise<string[]> => {
        const keys = new Set<string>();
        for await (const { key, type } of metadata.watch(all, { fromRevision: 1, withPrevious: true })) {
          keys.add(key);
          if (type === 'delete') break;
        }
        return [...keys];
      };
      expect(await cluster.run(watched())).to.deep.equal(ORDINARY);
    }
    const { metadata } = cluster.operator;
    for (const key of [STATE, lock.key]) expect(await cluster.run(metadata.get(key))).to.not.equal(undefined);
    expect(await cluster.run(listSchedules(metadata))).to.have.length(1);
    expect(await cluster.run(Account.at(client, 'ann').deposit(0))).to.equal(500);
  });

  it('cannot be named by a client with the default rule', async () => {
    const { cluster, client, metadata, lock } = await start();
    const submit = jobs(client).method('shop.ship');
    const requests: (() => Promise<unknown>)[] = [
      () => metadata.get(STATE),
      () => metadata.range({ prefix: 'flotilla/' }),
      () => metadata.count({ prefix: 'flotilla/schedules/' }),
      () => metadata.watch(STATE)[Symbol.asyncIterator]().next(),
      () => metadata.put(STATE, 'x'),
      () => Promise.all([metadata.put('a', 'x'), metadata.put(STATE, 'x')]),
      () => metadata.delete({ prefix: 'flotilla/actors/' }),
      () => metadata.txn({ if: [{ key: STATE, exists: true }], do: [] }),
      () => metadata.txn({ if: [], do: [], else: [{ get: STATE }] }),
      () => submit({}, { transaction: { do: [{ delete: STATE }] } }),
    ];
    for (const request of requests) await rejects(cluster.run(request()), /has no right/, 'PERMISSION_DENIED');
    const changes: (() => Promise<unknown>)[] = [
      () => metadata.put(lock.key, 'x'),
      () => metadata.delete(lock.key),
      () => metadata.delete({ prefix: 'flotilla/locks/' }),
      () => metadata.delete({ prefix: 'flotilla/elections/' }),
      () => metadata.txn({ if: [], do: [{ delete: lock.key }] }),
      () => metadata.txn({ if: [], do: [], else: [{ delete: lock.key }] }),
    ];
    for (const change of changes) await rejects(cluster.run(change()), /other identities hold/, 'PERMISSION_DENIED');
    expect((await cluster.run(cluster.operator.metadata.delete(lock.key))).deleted).to.equal(1);
  });

  it('are open to a client whose rule names them', async () => {
    const { cluster, metadata } = await start({
      'client:*': ['read:flotilla/actors/*', 'write:*', 'read:*', 'call:*'],
    });
    expect(keysOf((await cluster.run(metadata.range({ prefix: STATE }))).items)).to.deep.equal([STATE]);
    await rejects(cluster.run(metadata.delete(STATE)), /has no right/, 'PERMISSION_DENIED');
  });

  it('serve actors, schedules, locks and elections under rules with wildcards and ranges', async () => {
    const ranges = ['..flotilla/actors/', 'flotilla/actors0..flotilla/schedules/', 'flotilla/schedules0..'];
    const { cluster, metadata } = await start({
      'client:*': ['read:*', ...ranges.map((range) => `write-range:${range}`), 'watch:*', 'call:*'],
      'worker:*': ['read:*', 'write:*', 'watch:*', 'call:*'],
    });
    const leadership = await cluster.run(metadata.election('boss').campaign('ann'));
    await cluster.run(leadership.proclaim('still ann'));
    await cluster.run(leadership.resign());
    await rejects(cluster.run(metadata.get(STATE)), /has no right/, 'PERMISSION_DENIED');
  });
});

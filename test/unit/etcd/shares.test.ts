import { expect } from 'chai';
import { LIMITS, type NodeId } from '../../../src/base/index.js';
import { ANONYMOUS_ID, type CallAudit, EtcdContext, type EtcdHost } from '../../../src/etcd/context.js';
import { LeaseShares } from '../../../src/etcd/lease/shares.js';
import { ClientMemory } from '../../../src/etcd/memory.js';
import { changeAfter } from '../../../src/etcd/recipes/queue.js';
import { prefixRange } from '../../../src/metadata/index.js';
import { LeaseTable } from '../../../src/metadata/machine/lease-table.js';
import { SimulatedClock } from '../../../src/testing/index.js';
import { KvHarness } from '../metadata/machine/kv-harness.js';

describe('etcd: what users share', () => {
  function newContext(): EtcdContext {
    const store = { machine: new KvHarness().machine, watch: () => ({ cancel: () => undefined }) };
    const host = { store, node: 'd1', clusterId: 'c', onAccessChange: () => () => undefined } as unknown as EtcdHost;
    return new EtcdContext(host, new ClientMemory({ bytes: () => 0, byUser: () => [] }), {} as CallAudit);
  }

  function connection(host: string, id: string = ANONYMOUS_ID) {
    const permissions = { may: () => true, demand: () => undefined };
    return { role: 'client', id: id as NodeId, remote: { host, port: 1 }, ...permissions } as const;
  }

  it('counts anonymous connections by address, and the others by identity', () => {
    const context = newContext();
    const users = [connection('a'), connection('a'), connection('b'), connection('a', 'x'), connection('b', 'x')];
    const names = users.map((user) => context.nameOf(user));
    expect(names.map((name) => names.indexOf(name))).to.deep.equal([0, 0, 2, 3, 3]);
  });

  it('counts calls that wait for a change as watches, and leaves some for others', async () => {
    const context = newContext();
    const range = prefixRange('election/');
    const ending = new AbortController();
    const wait = (host: string): Promise<string> =>
      changeAfter(context, 10, [range], { user: connection(host), signal: ending.signal }).catch(
        ({ message }) => message,
      ) as Promise<string>;
    const name = context.nameOf(connection('a'));
    while (context.watchSlots.take(name, range));
    context.watchSlots.give(name, range);
    const waits = [wait('a'), wait('a'), wait('b')];
    ending.abort();
    const [cancelled, rejected] = ['etcdserver: request canceled', 'etcdserver: too many requests'];
    expect(await Promise.all(waits)).to.deep.equal([cancelled, rejected, cancelled]);
    expect(context.watchSlots.take(name, range)).to.equal(true);
  });

  describe('leases', () => {
    /** A director at which 100 leases are left for etcd clients. */
    function director() {
      const clock = new SimulatedClock();
      const table = new LeaseTable();
      const ended = new Set<number>();
      const others = (LIMITS.kvLeasesMax - LIMITS.kvClusterLeases) / 2 - 100;
      const shares = new LeaseShares(
        {
          isBelowLeaseQuota: (owner, added = 0) => table.isBelowQuota(owner, others + added - ended.size),
          leaseExpiryMs: (lease) => (ended.has(lease) ? undefined : 1),
        },
        clock,
      );
      const create = async (): Promise<number> => {
        await Promise.resolve();
        return table.grant(1_000, false).id;
      };
      const grant = (user: string): Promise<number> => shares.grant(user, create).catch(() => 0);
      const grantAll = async (user: string): Promise<number[]> => {
        const leases: number[] = [];
        for (let lease = await grant(user); lease !== 0; lease = await grant(user)) leases.push(lease);
        return leases;
      };
      return { clock, ended, grant, grantAll, shares };
    }

    it('are left for others, also when one user asks for all of them concurrently', async () => {
      const { grant, grantAll } = director();
      const leases = await Promise.all(Array.from({ length: 200 }, () => grant('greedy')));
      expect(leases.filter((lease) => lease !== 0)).to.have.length(80);
      expect(await grantAll('greedy')).to.have.length(0);
      expect(await grantAll('other')).to.have.length(16);
    });

    it('are named as the cause when a user has its share', async () => {
      const { shares, grantAll } = director();
      await grantAll('greedy');
      const { status, message } = await shares.grant('greedy', async () => 1).catch((error) => error);
      expect(`${status} ${message}`).to.match(/^8 .*its share of the leases/);
    });

    it('no longer count when they have ended', async () => {
      const { clock, ended, grantAll } = director();
      for (const lease of await grantAll('user')) ended.add(lease);
      await clock.advance(1_000);
      expect(await grantAll('user')).to.have.length(80);
    });
  });
});

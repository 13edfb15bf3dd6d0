import { once } from 'node:events';
import type { ClientDuplexStream } from '@grpc/grpc-js';
import { expect } from 'chai';
import type { Director } from '../../../src/index.js';
import type { EtcdClient, Item, RangeReply } from './etcd-client.js';
import { startGateway } from './gateway.js';

const key = (text: string): Buffer => Buffer.from(text);

describe('etcd: the other services', () => {
  let director: Director;
  let client: EtcdClient;
  let close: () => Promise<void>;

  before(async () => {
    ({ director, client, close } = await startGateway());
  });

  after(() => close());

  it('grant, renew, list and revoke leases, also those of Flotilla’s clients', async () => {
    const lease = await client.call<{ ID: number; TTL: number }>('Lease.LeaseGrant', { TTL: 30, ID: 1234 });
    expect(lease).to.include({ ID: 1234, TTL: 30 });
    expect(await client.failure('Lease.LeaseGrant', { TTL: 30, ID: 1234 })).to.equal(
      '9 etcdserver: lease already exists',
    );
    await client.call('KV.Put', { key: key('leased'), value: key('x'), lease: 1234 });
    expect((await director.metadata.get('leased'))?.lease).to.equal(1234);
    const own = await director.metadata.lease(60_000);
    const { leases } = await client.call<{ leases: { ID: number }[] }>('Lease.LeaseLeases', {});
    expect(leases.map(({ ID }) => ID)).to.include.members([1234, own.id]);
    const ttl = await client.call<{ TTL: number; grantedTTL: number; keys: Buffer[] }>('Lease.LeaseTimeToLive', {
      ID: 1234,
      keys: true,
    });
    expect([ttl.grantedTTL, ttl.keys.map(String)]).to.deep.equal([30, ['leased']]);
    const stream: ClientDuplexStream<object, { ID: number; TTL: number }> = client.stream('Lease.LeaseKeepAlive');
    const answers: [number, number][] = [];
    const ended = new Promise((resolve) => stream.on('end', resolve));
    stream.on('data', ({ ID, TTL }) => answers.push([ID, TTL]));
    for (const ID of [1234, 999]) stream.write({ ID });
    stream.end();
    await ended;
    expect(answers.sort((a, b) => b[0] - a[0])).to.deep.equal([
      [1234, 30],
      [999, 0],
    ]);
    await client.call('Lease.LeaseRevoke', { ID: 1234 });
    expect(await director.metadata.get('leased')).to.equal(undefined);
    expect(await client.failure('Lease.LeaseRevoke', { ID: 1234 })).to.equal('5 etcdserver: requested lease not found');
    expect(await client.call('Lease.LeaseTimeToLive', { ID: 1234 })).to.deep.include({ TTL: -1 });
    await own.revoke();
  });

  it('grant a lock to one client at a time', async () => {
    const leases = await Promise.all(
      [1, 2].map(() => client.call<{ ID: number }>('Lease.LeaseGrant', { TTL: 30 }).then(({ ID }) => ID)),
    );
    const lock = (lease?: number) => client.call<{ key: Buffer }>('Lock.Lock', { name: key('job'), lease });
    const first = await lock(leases[0]);
    expect(first.key.toString()).to.equal(`job/${leases[0]!.toString(16)}`);
    let isHeld = true;
    const second = lock(leases[1]).then((held) => {
      expect(isHeld).to.equal(false);
      return held;
    });
    while ((await director.metadata.count({ prefix: 'job/' })) < 2) await new Promise(setImmediate);
    isHeld = false;
    await client.call('Lock.Unlock', { key: first.key });
    await client.call('Lock.Unlock', { key: (await second).key });
    expect(await director.metadata.count({ prefix: 'job/' })).to.equal(0);
  });

  it('share a lock with Flotilla’s clients under the prefix of its keys, and notify them of a deleted key', async () => {
    const own = await director.metadata.lock('ledger', { ttlMs: 600_000 });
    const waiting = client.call<{ key: Buffer }>('Lock.Lock', { name: key('flotilla/locks/ledger') });
    while ((await director.metadata.count({ prefix: 'flotilla/locks/' })) < 2) await new Promise(setImmediate);
    const lost = once(own.lost, 'abort');
    await director.metadata.delete(own.key);
    const [held] = await Promise.all([waiting, lost]);
    expect(await director.metadata.tryLock('ledger')).to.equal(undefined);
    await client.call('Lock.Unlock', { key: held.key });
    await (await director.metadata.lock('ledger')).release();
  });

  it('elect a leader', async () => {
    const name = key('boss');
    expect(await client.failure('Election.Leader', { name })).to.equal('2 election: no leader');
    const { ID: lease } = await client.call<{ ID: number }>('Lease.LeaseGrant', { TTL: 30 });
    const { leader } = await client.call<{ leader: object }>('Election.Campaign', { name, lease, value: key('a') });
    const leaderNow = async () => (await client.call<{ kv: Item }>('Election.Leader', { name })).kv.value.toString();
    expect(await leaderNow()).to.equal('a');
    await client.call('Election.Proclaim', { leader, value: key('b') });
    expect(await leaderNow()).to.equal('b');
    await client.call('Election.Resign', { leader });
    expect(await client.failure('Election.Proclaim', { leader, value: key('c') })).to.equal('2 election: not leader');
  });

  it('describe the directors', async () => {
    const { members, header } = await client.call<{
      members: { ID: number; name: string; clientURLs: string[] }[];
      header: { member_id: number };
    }>('Cluster.MemberList', {});
    expect(members).to.have.length(1);
    expect(members[0]).to.deep.include({ ID: header.member_id, name: 'd1' });
    const status = await client.call<{ leader: number; version: string }>('Maintenance.Status', {});
    expect(status).to.include({ leader: header.member_id, version: '3.6.0' });
    const hashes = await Promise.all([1, 2].map(() => client.call<{ hash: number }>('Maintenance.HashKV', {})));
    expect(hashes[0]?.hash).to.equal(hashes[1]?.hash);
    expect(await client.failure('Cluster.MemberRemove', { ID: 5 })).to.equal('5 etcdserver: member not found');
    const denied = '7 etcdserver: permission denied';
    expect(await client.failure('Cluster.MemberRemove', { ID: header.member_id })).to.equal(denied);
  });

  it('follow the access rules, which treat clients without a certificate as `client:etcd`', async () => {
    expect(await client.failure('Auth.UserList', {})).to.equal('7 etcdserver: permission denied');
    expect(await client.call('Auth.AuthStatus', {})).to.include({ enabled: false });
    const reserved = await client.call<RangeReply>('KV.Range', { key: Buffer.from([0]), range_end: Buffer.from([0]) });
    expect(reserved.kvs.every((item) => item.key[0] !== 0)).to.equal(true);
    expect(await client.failure('KV.Put', { key: Buffer.from([0, 1]) })).to.equal('7 etcdserver: permission denied');
  });
});

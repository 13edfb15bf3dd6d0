import { expect } from 'chai';
import { ClusterClient, type Director, formatAddress } from '../../../src/index.js';
import { pemFor } from '../transport/quic/support.js';
import type { EtcdClient } from './etcd-client.js';
import { startGateway } from './gateway.js';

describe('etcd: Flotilla’s own keys', () => {
  const denied = '7 etcdserver: permission denied';
  const key = (text: string): Buffer => Buffer.from(text);
  let director: Director;
  let client: EtcdClient;
  let close: () => Promise<void>;

  before(async () => {
    ({ director, client, close } = await startGateway());
  });

  after(() => close());

  it('cannot be reached by name, through a range or through a lease', async () => {
    const state = 'flotilla/actors/cart/state/1';
    const { ID } = await client.call<{ ID: number }>('Lease.LeaseGrant', { TTL: 60 });
    await director.metadata.put(state, '500', { lease: Number(ID) });
    const lock = await director.metadata.lock('ledger');
    for (const name of ['a', 'z']) await client.call('KV.Put', { key: key(name), lease: ID });
    for (const [path, request] of [
      ['KV.Range', { key: key(state) }],
      ['KV.Put', { key: key(state) }],
      ['KV.DeleteRange', { key: key(lock.key) }],
      ['KV.Txn', { success: [{ request_txn: { compare: [{ key: key(state) }] } }] }],
      ['Lease.LeaseTimeToLive', { ID, keys: true }],
      ['Lease.LeaseRevoke', { ID }],
    ] as const) {
      expect(await client.failure(path, request), path).to.equal(denied);
    }
    const all = { key: key('\0'), range_end: key('\0') };
    expect(Number((await client.call<{ count: number }>('KV.Range', { ...all, limit: 1 })).count)).to.equal(2);
    expect(Number((await client.call<{ deleted: number }>('KV.DeleteRange', all)).deleted)).to.equal(2);
    expect(await director.metadata.count({ prefix: 'flotilla/' })).to.equal(2);
    const entry = { key: key('flotilla/locks/ledger/694d77aa9e38260f') };
    for (const path of ['KV.Put', 'KV.DeleteRange']) expect(await client.failure(path, entry)).to.equal('no failure');
    await lock.release();
  });

  it('are skipped by comparisons while the compared keys change', async () => {
    const compare = [{ target: 'VERSION', result: 'EQUAL', key: key('a'), range_end: key('zz'), version: 0 }];
    const putIfEmpty = (name: string) =>
      client.call<{ succeeded: boolean }>('KV.Txn', { compare, success: [{ request_put: { key: key(name) } }] });
    const replies = await Promise.all([...'abcdwxyz'].map(putIfEmpty));
    expect(replies.filter(({ succeeded }) => succeeded)).to.have.length(1);
  });

  it('are in the snapshot of a user who may read them, and fail that of another user', async () => {
    async function snapshot(): Promise<string> {
      const parts: { blob: Buffer }[] = await client.stream('Maintenance.Snapshot').toArray();
      return Buffer.concat(parts.map(({ blob }) => blob)).toString('latin1');
    }
    await director.metadata.delete({ prefix: 'flotilla/' });
    await director.metadata.put('shop', 'prices');
    expect(await snapshot()).to.include('prices');
    await director.metadata.put('flotilla/actors/cart/state/2', 'balance of ann');
    await director.metadata.put('flotilla/partitions/index/count', { json: { format: 1, count: 12 } });
    expect(await snapshot().catch(String)).to.match(/PERMISSION_DENIED.*grant the permission read:flotilla\/\*/);
    const tls = await pemFor('client', 'operator');
    await using operator = await ClusterClient.connect({ tls, directors: formatAddress(director.address) });
    await operator.admin.setAccess('client:etcd', ['read:*', 'read:flotilla/*']);
    expect(await snapshot())
      .to.include('prices')
      .and.include('balance of ann')
      .and.include('flotilla/partitions/index/count');
  });
});

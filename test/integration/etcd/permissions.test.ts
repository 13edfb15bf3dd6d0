import type { EventEmitter } from 'node:events';
import { request } from 'node:https';
import { expect } from 'chai';
import type { AuditEntry } from '../../../src/entries/admin.js';
import { ClusterClient, type Director, formatAddress } from '../../../src/index.js';
import { pemFor } from '../transport/quic/support.js';
import type { EtcdClient } from './etcd-client.js';
import { startGateway } from './gateway.js';

describe('etcd: client permissions', () => {
  const denied = '7 etcdserver: permission denied';
  const key = (text: string): Buffer => Buffer.from(text);
  const audit: AuditEntry[] = [];
  let director: Director;
  let client: EtcdClient;
  let close: () => Promise<void>;
  let operator: ClusterClient;

  before(async () => {
    ({ director, client, close } = await startGateway({ audit: (entry) => audit.push(entry) }));
    const tls = await pemFor('client', 'operator');
    operator = await ClusterClient.connect({ directors: [formatAddress(director.address)], tls });
  });

  after(async () => {
    await operator.close();
    await close();
  });

  it('follow the access rule for keys, for the keys of leases, and for open watches', async () => {
    const [others, own] = await Promise.all(
      [1, 2].map(() => client.call<{ ID: number }>('Lease.LeaseGrant', { TTL: 60 })),
    );
    await client.call('KV.Put', { key: key('other/a'), lease: others!.ID });
    const watch = client.stream<object, { created: boolean; canceled: boolean; cancel_reason: string }>('Watch.Watch');
    const answers: { created: boolean; canceled: boolean; cancel_reason: string }[] = [];
    const next = (): Promise<void> => new Promise((resolve) => watch.once('data', () => resolve()));
    watch.on('data', (answer) => answers.push(answer)).on('error', () => undefined);
    const created = next();
    watch.write({ create_request: { key: key('other/'), range_end: key('other0') } });
    await created;

    const canceled = next();
    await operator.admin.setAccess('client:etcd', ['read:mine/*', 'write:mine/*', 'watch:mine/*']);
    while ((await client.failure('KV.Range', { key: key('other/a') })) === 'no failure');
    await canceled;
    expect(answers.at(-1)).to.include({
      canceled: true,
      cancel_reason: 'rpc error: code = PermissionDenied desc = etcdserver: permission denied',
    });
    watch.cancel();

    await client.call('KV.Put', { key: key('mine/a'), lease: own!.ID });
    const renewals = client.stream<{ ID: number }, { ID: number; TTL: number }>('Lease.LeaseKeepAlive');
    const times: Record<number, number> = {};
    const renewed = new Promise<void>((resolve, reject) => {
      renewals.on('error', reject).on('data', ({ ID, TTL }) => {
        times[ID] = Number(TTL);
        if (Object.keys(times).length === 2) resolve();
      });
    });
    for (const { ID } of [others!, own!]) renewals.write({ ID });
    await renewed;
    renewals.end();
    expect(times, 'one lease with keys of others ends no other renewal').to.deep.equal({
      [others!.ID]: 0,
      [own!.ID]: 60,
    });
    expect(audit.at(-1)).to.include({ what: 'etcdserverpb.Lease/LeaseKeepAlive', result: 'denied' });

    for (const [path, request] of [
      ['KV.Range', { key: key('mine/'), range_end: key('other0') }],
      ['KV.DeleteRange', { key: key('other/a') }],
      ['KV.Txn', { compare: [{ key: key('other/a') }], success: [{ request_put: { key: key('mine/b') } }] }],
      ['KV.Compact', { revision: 2 ** 52 }],
      ['Lease.LeaseRevoke', { ID: others!.ID }],
      ['Lease.LeaseTimeToLive', { ID: others!.ID, keys: true }],
      ['Maintenance.HashKV', {}],
      ['Election.Leader', { name: key('other') }],
    ] as const) {
      expect(await client.failure(path, request), path).to.equal(denied);
    }
    const deletion = audit.find(({ what }) => what === 'etcdserverpb.KV/DeleteRange');
    expect(deletion).to.include({ who: 'client:etcd', result: 'denied', right: 'write:other/a' });
    expect(await client.failure('Lease.LeaseRevoke', { ID: own!.ID })).to.equal('no failure');
    expect((await director.metadata.get('other/a'))?.key).to.equal('other/a');
    expect(await director.metadata.get('mine/a')).to.equal(undefined);
  });

  it('end election observers and lock waiters when they are revoked', async () => {
    await operator.admin.setAccess('client:etcd', ['*']);
    while ((await client.failure('KV.Range', { key: key('other/a') })) !== 'no failure');
    await client.call('Lock.Lock', { name: key('taken') });
    const waiting = client.failure('Lock.Lock', { name: key('taken') });
    const election = client.service('Election') as unknown as { Observe(request: object): EventEmitter };
    const observing = election.Observe({ name: key('boss') }).on('data', () => undefined);
    const ended = new Promise<Error>((resolve) => observing.on('error', resolve));
    await new Promise((resolve) => setTimeout(resolve, 100));
    await operator.admin.setAccess('client:etcd', ['read:*', 'write:*']);
    expect((await ended).message).to.include('etcdserver: permission denied');
    await operator.admin.setAccess('client:etcd', []);
    expect(await waiting).to.equal(denied);
  });

  it('follow the certificate, and administrator actions are audited', async () => {
    const { ca, cert, key: privateKey } = await pemFor('client', 'operator');
    const { host, port } = director.etcdAddress!;
    const options = { host, port, path: '/v3/cluster/member/add', method: 'POST', agent: false };
    const status = await new Promise((resolve, reject) => {
      const tls = { ca, cert, key: privateKey, rejectUnauthorized: false };
      const adding = request({ ...options, ...tls }, ({ statusCode }) => resolve(statusCode)).on('error', reject);
      adding.end('{"peerURLs":["http://d9@127.0.0.1:1"]}');
    });
    expect(status).to.equal(200);
    const act = audit.find(({ what }) => what === 'etcdserverpb.Cluster/MemberAdd');
    expect(act).to.deep.include({ who: 'client:operator', result: 'ok' });
    expect(act?.input).to.include({ action: 'add', node: 'd9' });
  });
});

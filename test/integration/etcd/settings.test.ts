import { expect } from 'chai';
import type { Director } from '../../../src/index.js';
import type { EtcdClient } from './etcd-client.js';
import { startGateway } from './gateway.js';

describe('etcd: the settings and alarms of a gateway', () => {
  const key = Buffer.from('k');
  let director: Director;
  let client: EtcdClient;
  let close: () => Promise<void>;

  before(async () => {
    ({ director, client, close } = await startGateway({
      metadata: { etcd: { requestBytesMax: '64KiB', txnOpsMax: 2_000 } },
    }));
  });

  after(() => close());

  it('appear in the status of the director', () => {
    expect(director.status().servesEtcd).to.equal(true);
  });

  it('limit the size of requests and the operations of transactions', async () => {
    const puts = (length: number) =>
      Array.from({ length }, (_, at) => ({ request_put: { key: Buffer.from(`${at}`) } }));
    expect([
      await client.failure('KV.Put', { key, value: Buffer.alloc(65_000) }),
      await client.failure('KV.Put', { key, value: Buffer.alloc(65_536) }),
      await client.failure('KV.Txn', { success: puts(2_000) }),
      await client.failure('KV.Txn', { success: puts(2_001) }),
    ]).to.deep.equal([
      'no failure',
      '3 etcdserver: request is too large',
      'no failure',
      '3 etcdserver: too many operations in txn request',
    ]);
  });

  it('stop puts during NOSPACE, and deletions too during CORRUPT', async () => {
    const during = async (alarm: string): Promise<unknown[]> => {
      await client.call('Maintenance.Alarm', { action: 'ACTIVATE', memberID: 5, alarm });
      const { errors } = await client.call<{ errors: string[] }>('Maintenance.Status', {});
      const outcomes: unknown[] = [errors];
      for (const path of ['KV.Put', 'KV.DeleteRange', 'KV.Range']) outcomes.push(await client.failure(path, { key }));
      await client.call('Maintenance.Alarm', { action: 'DEACTIVATE', memberID: 5, alarm });
      return outcomes;
    };
    const [noSpace, corrupt] = ['8 etcdserver: mvcc: database space exceeded', '15 etcdserver: corrupt cluster'];
    expect(await during('NOSPACE')).to.deep.equal([['memberID:5 alarm:NOSPACE '], noSpace, 'no failure', 'no failure']);
    expect(await during('CORRUPT')).to.deep.equal([['memberID:5 alarm:CORRUPT '], corrupt, corrupt, 'no failure']);
    expect(await client.failure('KV.Put', { key })).to.equal('no failure');
  });
});

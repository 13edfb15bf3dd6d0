/** Attacks with small lease and lock requests, and with writes, that cause expensive reads on all directors. */
import { formatAddress } from '../../../src/base/index.js';
import { LeaseLeasesRequest, LeaseTimeToLiveRequest, LockRequest } from '../../../src/etcd/messages.js';
import { EtcdClient } from '../../integration/etcd/etcd-client.js';
import { type Attack, pause } from './attack.js';
import { flood, times } from './etcd-attacks.js';
import { withKeys } from './metadata-attacks.js';

const GOES_ON = 'calls go on';

export const countingWrites: Attack = {
  name: 'writes that count 9,999 keys',
  expected: GOES_ON,
  async run(target) {
    await withKeys(target, 'teller', async (metadata) => {
      const count = { get: { from: 'attack/20', to: 'attack/29' }, countOnly: true } as const;
      const txns = times(1_000, [count, { put: 'counted', value: '' }] as const);
      await Promise.allSettled(txns.map((ops) => metadata.txn({ do: ops }, { timeoutMs: 5_000 })));
    });
    return this.expected;
  },
};

export const leaseKeys: Attack = {
  name: 'etcd: the keys of a lease with 9,900 keys',
  expected: GOES_ON,
  async run(target) {
    const client = new EtcdClient(formatAddress(target.etcd));
    const { ID } = await client.call<{ readonly ID: number }>('Lease.LeaseGrant', { TTL: 600 });
    for (let txn = 0; txn < 99; txn += 1) {
      const success = times(100, 0).map((_, at) => ({
        request_put: { key: Buffer.from(`leased/${txn}/${at}/${'x'.repeat(100)}`), lease: ID },
      }));
      await client.call('KV.Txn', { success });
    }
    const drafts = times(1_000, { ID, keys: true });
    await flood(target, 'Lease/LeaseTimeToLive', LeaseTimeToLiveRequest, drafts, { connections: 2 });
    await client.call('Lease.LeaseRevoke', { ID });
    client.close();
    return this.expected;
  },
};

export const leaseLists: Attack = {
  name: 'etcd: lists of 20,000 leases',
  expected: GOES_ON,
  async run(target) {
    const client = new EtcdClient(formatAddress(target.etcd));
    for (let round = 0; round < 20; round += 1) {
      await Promise.allSettled(times(1_000, 0).map(() => client.call('Lease.LeaseGrant', { TTL: 20 })));
    }
    await flood(target, 'Lease/LeaseLeases', LeaseLeasesRequest, times(1_000, {}), { connections: 2 });
    client.close();
    return this.expected;
  },
};

export const lockQueue: Attack = {
  name: 'etcd: 8,000 clients that wait for the same lock',
  expected: GOES_ON,
  async run(target) {
    const drafts = times(4_000, { name: 'coveted' });
    await flood(target, '/v3lockpb.Lock/Lock', LockRequest, drafts, { connections: 2, forMs: 8_000 });
    await pause(2_000);
    return this.expected;
  },
};

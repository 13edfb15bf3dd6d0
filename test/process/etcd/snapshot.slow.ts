import { execFileSync } from 'node:child_process';
import { rmSync } from 'node:fs';
import { join } from 'node:path';
import { expect } from 'chai';
import { formatAddress } from '../../../src/index.js';
import { startGateway } from '../../integration/etcd/gateway.js';
import { temporaryDirectory } from '../../support/certs.js';
import { skip } from '../../support/skip.js';
import { until } from '../cli/flotilla.js';
import { ETCD, startEtcd } from './real-etcd.js';
import { etcdctl, lacksEtcdctl, versionOf } from './up.js';

/** Built by `.ci/tool etcd`. */
const ETCDUTL = process.env.ETCDUTL ?? 'etcdutl';

describe('a snapshot that etcdctl has saved', () => {
  it('becomes an etcd with the same keys and leases', async function () {
    if (lacksEtcdctl() !== undefined || !versionOf(ETCDUTL, 'version') || !versionOf(ETCD, '--version')) {
      skip(this, 'etcd, etcdctl or etcdutl is missing: export $(.ci/tool etcd)');
    }
    const dir = temporaryDirectory();
    const { director, client, close } = await startGateway();
    const own = [formatAddress(director.etcdAddress!)];
    const { ID: lease } = await client.call<{ ID: number }>('Lease.LeaseGrant', { TTL: 6_000 });
    for (let part = 0; part < 30; part += 1) {
      const value = Buffer.alloc(part * 20, 'x');
      const puts = Array.from({ length: 100 }, (_, at) => ({ key: Buffer.from(`${part}/${at}`), value }));
      await client.call('KV.Txn', { success: puts.map((put) => ({ request_put: put })) });
    }
    await client.call('KV.Put', { key: Buffer.from('large'), value: Buffer.alloc(900_000, 'y'), lease });
    await etcdctl(own, ['snapshot', 'save', 'saved.db'], { cwd: dir });
    execFileSync(ETCDUTL, ['snapshot', 'restore', 'saved.db', '--data-dir', 'restored'], { cwd: dir, stdio: 'ignore' });
    const etcd = await startEtcd(join(dir, 'restored'));
    try {
      const all = ['get', '', '--prefix'];
      let restored = '';
      await until(async () => {
        restored = await etcdctl([etcd.endpoint], all).catch(() => '');
        return restored !== '';
      });
      expect(restored === (await etcdctl(own, all))).to.equal(true);
      expect(await etcdctl([etcd.endpoint], ['lease', 'list'])).to.equal(await etcdctl(own, ['lease', 'list']));
    } finally {
      etcd.process.kill('SIGKILL');
      await close();
      rmSync(dir, { recursive: true, force: true });
    }
  });
});

import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { expect } from 'chai';
import { RpcError, type RpcReason } from '../../../src/base/index.js';
import type { EtcdContext } from '../../../src/etcd/context.js';
import { etcdErrorOf } from '../../../src/etcd/errors.js';
import { formatAddress } from '../../../src/index.js';
import { startGateway } from '../../integration/etcd/gateway.js';
import { skip } from '../../support/skip.js';
import { ETCDCTL, etcdctl, lacksEtcdctl } from './up.js';

const FLAGS = ['--user=root:top', '--dial-timeout=60s', '--command-timeout=60s'];

describe("etcd: etcd's Go client", () => {
  let gateway: Awaited<ReturnType<typeof startGateway>> | undefined;
  let endpoint: string;
  /** One for each of the next read barriers: the reason for which it fails, or `undefined` if it succeeds. */
  let faults: (RpcReason | undefined)[] = [];

  before(async function () {
    const reason = lacksEtcdctl();
    if (reason !== undefined) skip(this, reason);
    gateway = await startGateway({ operators: ['etcd'] });
    const { director, client } = gateway;
    endpoint = formatAddress(director.etcdAddress!);
    await client.call('Auth.UserAdd', { name: 'root', password: 'top' });
    await client.call('Auth.UserGrantRole', { user: 'root', role: 'root' });
    await client.call('Auth.AuthEnable', {});
    await etcdctl([endpoint], [...FLAGS, 'put', 'k', 'value']);
    const { context } = (director as unknown as { etcd: { context: EtcdContext } }).etcd;
    const barrier = context.barrier.bind(context);
    context.barrier = (timeoutMs) => {
      const fault = faults.shift();
      return fault === undefined ? barrier(timeoutMs) : Promise.reject(etcdErrorOf(RpcError.of(fault, 'injected')));
    };
  });

  after(() => gateway?.close());

  it('repeats its first login and a read while the director is overloaded', async () => {
    faults = ['OVERLOADED', 'OVERLOADED', undefined, 'OVERLOADED', 'OVERLOADED'];
    expect(await etcdctl([endpoint], [...FLAGS, 'get', 'k'])).to.equal('k\nvalue');
    expect(faults).to.deep.equal([]);
  });

  it('keeps a watch whose login times out or is rejected', async () => {
    // The first login is that of the client, and the others precede the stream.
    faults = [undefined, 'DEADLINE', 'CLOSED', 'OVERLOADED'];
    const watch = spawn(ETCDCTL, [`--endpoints=${endpoint}`, ...FLAGS, 'watch', 'k', '--rev=1'], {
      stdio: ['ignore', 'pipe', 'ignore'],
    });
    try {
      expect(String(await Promise.race([once(watch.stdout, 'data'), once(watch, 'close')]))).to.include('PUT');
      expect(faults).to.deep.equal([]);
    } finally {
      watch.kill('SIGKILL');
    }
  });

  it('renews a lease once although the login for its stream fails', async () => {
    const [, lease = ''] = (await etcdctl([endpoint], [...FLAGS, 'lease', 'grant', '600'])).split(' ');
    faults = [undefined, 'DEADLINE', 'OVERLOADED'];
    expect(await etcdctl([endpoint], [...FLAGS, 'lease', 'keep-alive', '--once', lease])).to.include('TTL(600)');
    expect(faults).to.deep.equal([]);
  });
});

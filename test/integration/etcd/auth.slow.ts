import { once } from 'node:events';
import { InterceptingCall, type Interceptor } from '@grpc/grpc-js';
import { expect } from 'chai';
import { silentLogger } from '../../../src/base/index.js';
import { freePorts } from '../../../src/cli/supervise/free-ports.js';
import type { AuditEntry } from '../../../src/entries/admin.js';
import { ClusterClient, Director, formatAddress } from '../../../src/index.js';
import { pemFor } from '../transport/quic/support.js';
import { EtcdClient, type RangeReply } from './etcd-client.js';

const DENIED = '7 etcdserver: permission denied';
const OK = 'no failure';
const key = (text: string): Buffer => Buffer.from(text, 'latin1');

describe('etcd: users, roles and passwords', () => {
  const audit: AuditEntry[] = [];
  const causes: unknown[] = [];
  const clients: EtcdClient[] = [];
  let directors: Director[];
  let operator: ClusterClient;
  let anonymous: EtcdClient;
  let root: EtcdClient;

  function clientAt(index: number, token?: string): EtcdClient {
    const addToken: Interceptor = (options, next) =>
      new InterceptingCall(next(options), {
        start: (metadata, listener, proceed) => {
          if (token !== undefined) metadata.set('token', token);
          proceed(metadata, listener);
        },
      });
    const client = new EtcdClient(formatAddress(directors[index]!.etcdAddress!), { interceptors: [addToken] });
    clients.push(client);
    return client;
  }

  /** Logs in at one director, and uses the token at the other. */
  async function logIn(name: string, password: string): Promise<EtcdClient> {
    return clientAt(1, (await anonymous.call<{ token: string }>('Auth.Authenticate', { name, password })).token);
  }

  async function addUser(name: string, ...perms: readonly object[]): Promise<EtcdClient> {
    await root.call('Auth.UserAdd', { name, password: 'secret' });
    await root.call('Auth.RoleAdd', { name });
    await root.call('Auth.UserGrantRole', { user: name, role: name });
    for (const perm of perms) await root.call('Auth.RoleGrantPermission', { name, perm });
    return await logIn(name, 'secret');
  }

  before(async () => {
    const ports = await freePorts('127.0.0.1', 2);
    const peers = { d1: `127.0.0.1:${ports[0]}`, d2: `127.0.0.1:${ports[1]}` };
    const logger = {
      ...silentLogger,
      warn: ({ cause }: { cause?: unknown }) => void causes.push(cause),
      child: () => logger,
    };
    const common = { peers, etcd: '127.0.0.1:0', logger, audit: (entry: AuditEntry) => audit.push(entry) };
    directors = await Promise.all(
      Object.entries(peers).map(async ([id, listen]) =>
        Director.start({ ...common, listen, tls: await pemFor('director', id) }),
      ),
    );
    operator = await ClusterClient.connect({ directors: [peers.d2], tls: await pemFor('client', 'operator') });
    anonymous = clientAt(0);
    expect(await anonymous.failure('Auth.UserAdd', { name: 'root' }), 'nobody makes itself root').to.equal(DENIED);
    await operator.admin.setAccess('client:etcd', ['*']);
    while ((await anonymous.failure('Auth.UserList', {})) !== OK);
    await anonymous.call('Auth.UserAdd', { name: 'root', password: 'top secret' });
    await anonymous.call('Auth.UserGrantRole', { user: 'root', role: 'root' });
    // The cluster raises its feature level shortly after its start.
    while ((await anonymous.failure('Auth.AuthEnable', {})).includes('too old'));
    root = await logIn('root', 'top secret');
  });

  after(async () => {
    for (const client of clients) client.close();
    await operator.close();
    await Promise.all(directors.map((director) => director.close()));
  });

  it('reject clients without valid credentials, and log why', async () => {
    for (const path of ['KV.Range', 'Cluster.MemberList', 'Maintenance.Status', 'Auth.AuthDisable']) {
      expect(await anonymous.failure(path, {}), path).to.equal('3 etcdserver: user name is empty');
    }
    expect(await clientAt(0, 'lol').failure('KV.Range', {})).to.equal('16 etcdserver: invalid auth token');
    for (const name of ['root', 'no\nbody']) {
      expect(await anonymous.failure('Auth.Authenticate', { name, password: 'wrong' })).to.include(
        'authentication failed',
      );
    }
    expect(causes).to.include.members([
      'its token is invalid or has expired',
      'the login as "root" failed: wrong password',
      'the login as "no\\nbody" failed: no such user',
    ]);
    expect(await anonymous.call('Auth.AuthStatus', {})).to.include({ enabled: true });
  });

  it('give a user the ranges of its roles, which `flotilla access` shows', async () => {
    const anna = await addUser(
      'anna',
      { permType: 'READWRITE', key: key('b'), range_end: key('d5') },
      { permType: 'READ', key: key('d5'), range_end: key('f') },
    );
    const { ID: lease } = await anna.call<{ ID: number }>('Lease.LeaseGrant', { TTL: 600 });
    for (const [path, request, result] of [
      ['KV.Put', { key: key('c\xff'), lease }, OK],
      ['KV.Put', { key: key('b'), lease }, OK],
      ['KV.Put', { key: key('d5') }, DENIED],
      ['KV.Range', { key: key('b'), range_end: key('f') }, OK],
      ['KV.Range', { key: key('b'), range_end: key('f\0') }, DENIED],
      ['KV.DeleteRange', { key: key('b'), range_end: key('e') }, DENIED],
      ['KV.Txn', { compare: [{ key: key('a') }], success: [{ request_put: { key: key('b') } }] }, DENIED],
      ['Lease.LeaseRevoke', { ID: lease }, OK],
      ['Auth.UserGet', { name: 'anna' }, OK],
      ['Auth.RoleGet', { role: 'anna' }, OK],
      ['Auth.UserGet', { name: 'root' }, DENIED],
      ['Auth.UserGrantRole', { user: 'anna', role: 'root' }, DENIED],
    ] as const) {
      expect(await anna.failure(path, request), `${path} ${JSON.stringify(request)}`).to.equal(result);
    }
    const { all } = await operator.admin.accessRules();
    expect(all.find(({ who }) => who === 'client:etcd:anna')?.rights).to.include('write-range:b..d5');
    expect(all.find(({ who }) => who === 'client:etcd')?.rights).to.deep.equal([]);
    const rejection = await operator.admin.setAccess('client:etcd:anna', ['*']).catch(({ message }) => message);
    expect(rejection).to.include('roles control the permissions');
    expect(audit.find(({ what }) => what.endsWith('KV/DeleteRange'))).to.include({
      who: 'client:etcd:anna',
      result: 'denied',
    });
  });

  it('end an idle watch when its permission is revoked', async () => {
    const range = { key: key('q'), range_end: key('s5') };
    const watch = (await addUser('bert', { permType: 'READ', ...range }))
      .stream('Watch.Watch')
      .on('error', () => undefined);
    watch.write({ create_request: range });
    expect((await once(watch, 'data'))[0]).to.include({ created: true, canceled: false });
    const ended = once(watch, 'data');
    await root.call('Auth.RoleRevokePermission', { role: 'bert', ...range });
    const [{ canceled, cancel_reason: reason }] = await ended;
    expect([canceled, reason.endsWith('etcdserver: permission denied')]).to.deep.equal([true, true]);
    watch.cancel();
  });

  it('hide hashes and passwords from root, from other clients and from the audit log', async () => {
    const { kvs } = await root.call<RangeReply>('KV.Range', { key: key('\0'), range_end: key('\0') });
    expect(kvs.filter((item) => item.key[0] === 0)).to.deep.equal([]);
    expect(await root.failure('KV.Put', { key: key('\0etcd-auth/state') })).to.equal(DENIED);
    const added = audit.find(({ what, result }) => what.endsWith('UserAdd') && result === 'ok');
    expect(added?.input).to.include({ name: 'root' });
    expect(JSON.stringify([audit, await operator.admin.accessRules()])).to.not.match(/secret|scrypt/);
  });

  it('accept an etcd bcrypt hash, and invalidate the tokens of the previous password', async () => {
    const before = await addUser('cleo', { permType: 'READ', key: key('a') });
    const hashedPassword = Buffer.from('$2a$04$t6wUZGYN0QG96jP4mrMj3OrgE5zJF02I1de5OjAvaKqohQ4HBwDom').toString(
      'base64',
    );
    await root.call('Auth.UserChangePassword', { name: 'cleo', hashedPassword });
    expect(await before.failure('KV.Range', { key: key('a') })).to.equal('16 etcdserver: invalid auth token');
    expect(await anonymous.failure('Auth.Authenticate', { name: 'cleo', password: 'secret' })).to.include('failed');
    // The first login replaces the hash, which must not invalidate a concurrent login.
    for (const cleo of await Promise.all([logIn('cleo', 'from etcd'), logIn('cleo', 'from etcd')])) {
      expect(await cleo.failure('KV.Range', { key: key('a') })).to.equal(OK);
    }
  });

  it('lose no change when two directors make them concurrently, and delete a role of many users', async () => {
    const { token } = await anonymous.call<{ token: string }>('Auth.Authenticate', {
      name: 'root',
      password: 'top secret',
    });
    const roots = [clientAt(0, token), root];
    await root.call('Auth.RoleAdd', { name: 'all' });
    const keys = ['0', '1', '2', '3', '4', '5'];
    await Promise.all(
      keys.map((one, at) => roots[at % 2]!.call('Auth.RoleGrantPermission', { name: 'all', perm: { key: key(one) } })),
    );
    const { perm } = await root.call<{ perm: { key: Buffer }[] }>('Auth.RoleGet', { role: 'all' });
    expect(perm.map((one) => `${one.key}`)).to.deep.equal(keys);
    for (let count = 0; count < 130; count += 1) {
      await root.call('Auth.UserAdd', { name: `u${count}`, options: { no_password: true } });
      await root.call('Auth.UserGrantRole', { user: `u${count}`, role: 'all' });
    }
    await root.call('Auth.RoleDelete', { role: 'all' });
    expect(await root.call('Auth.UserGet', { name: 'u99' })).to.deep.include({ roles: [] });
    expect(await root.failure('Auth.RoleGet', { role: 'all' })).to.include('role name not found');
  });

  it('apply to the JSON gateway and to single keys, where a token also allows writes', async () => {
    const url = `http://${formatAddress(directors[0]!.etcdAddress!)}`;
    const login = await fetch(`${url}/v3/auth/authenticate`, {
      method: 'POST',
      body: '{"name":"root","password":"top secret"}',
    });
    const { token } = (await login.json()) as { token: string };
    const statusOf = async (path: string, method: string, headers = {}) =>
      (await fetch(url + path, { method, headers, body: method === 'GET' ? null : '{"key":"YQ=="}' })).status;
    expect(await statusOf('/v3/kv/put', 'POST', { authorization: token })).to.equal(200);
    expect(await statusOf('/kv/a', 'PUT', { authorization: `Bearer ${token}` })).to.equal(204);
    expect(await statusOf('/v3/kv/put', 'POST', { authorization: 'lol' })).to.equal(401);
    expect([await statusOf('/v3/kv/range', 'POST'), await statusOf('/kv/a', 'GET')]).to.deep.equal([400, 400]);
    expect(await statusOf('/health', 'GET')).to.equal(200);
  });

  it('fall back to the stored rules when authentication is disabled', async () => {
    await root.call('Auth.AuthDisable', {});
    expect(audit.findLast(({ result }) => result === 'ok')).to.include({
      who: 'client:etcd:root',
      what: 'etcdserverpb.Auth/AuthDisable',
      result: 'ok',
    });
    expect(await clientAt(1, 'lol').failure('KV.Range', { key: key('a') })).to.equal(OK);
    // AuthStatus waits until its director has the latest change.
    await anonymous.call('Auth.AuthStatus', {});
    await anonymous.call('Auth.AuthEnable', {});
    await root.call('Auth.AuthStatus', {});
    expect(await root.failure('KV.Range', { key: key('a') })).to.equal('16 etcdserver: invalid auth token');
  });
});

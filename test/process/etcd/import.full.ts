import { existsSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect } from 'chai';
import { skip } from '../../support/skip.js';
import { lacksEtcd, Migration, PATIENT } from './migration.js';
import { etcdctl } from './up.js';

type Json = Record<string, unknown>;

/** The JSON gateway writes integers as text, so lease IDs are compared with all their digits. */
async function post(endpoint: string, path: string, request: object): Promise<Json> {
  const response = await fetch(`http://${endpoint}/v3/${path}`, { method: 'POST', body: JSON.stringify(request) });
  return (await response.json()) as Json;
}

/** The message after the one that confirms a watch. */
async function firstOfWatch(endpoint: string, from: number): Promise<Json | undefined> {
  const body = JSON.stringify({ create_request: { ...ALL, start_revision: from } });
  const response = await fetch(`http://${endpoint}/v3/watch`, { method: 'POST', body });
  let text = '';
  for await (const part of response.body!) {
    text += Buffer.from(part).toString();
    if (text.split('\n').length > 2) break;
  }
  return JSON.parse(text.split('\n')[1]!).result;
}

const b64 = (text: string): string => Buffer.from(text, 'latin1').toString('base64');
const ALL = { key: b64('\u0001'), range_end: b64('\0') };

/** Returns the last revision, and the ID of a lease with a key. */
async function fill(etcd: string): Promise<{ last: number; lease: string }> {
  const write = async (path: string, request: object) =>
    Number(((await post(etcd, path, request)).header as Json).revision);
  const put = (key: string, value: string, more = {}) => write('kv/put', { key: b64(key), value: b64(value), ...more });
  const [lease, ended] = [
    await post(etcd, 'lease/grant', { TTL: 6_000 }),
    await post(etcd, 'lease/grant', { TTL: 6_000 }),
  ];
  await post(etcd, 'lease/grant', { TTL: 7_000, ID: 42 });
  for (let part = 0; part < 5; part += 1) {
    const keys = Array.from({ length: 100 }, (_, at) => `many/${100 + at}`);
    await write('kv/txn', {
      success: keys.map((key) => ({ request_put: { key: b64(key), value: b64(`${part}`.repeat(99)) } })),
    });
  }
  const compacted = await write('kv/deleterange', { key: b64('many/100') });
  await put('many/100', 'again');
  await put('many/101', 'changed', { lease: 42 });
  await put('binary/\u0000\u00ff', '');
  await put('ended', 'x', { lease: ended.ID });
  await write('lease/revoke', { ID: ended.ID });
  await put('leased', 'x', { lease: lease.ID });
  const last = await put('large', 'x'.repeat(1_400_000));
  await post(etcd, 'kv/compaction', { revision: compacted, physical: true });
  return { last, lease: lease.ID as string };
}

/** All that clients can read about the imported state. */
async function contentOf(endpoint: string, { lease }: Awaited<ReturnType<typeof fill>>): Promise<Json> {
  const { kvs } = await post(endpoint, 'kv/range', ALL);
  const { ID, grantedTTL, keys } = await post(endpoint, 'lease/timetolive', { ID: lease, keys: true });
  const leases = ((await post(endpoint, 'lease/leases', {})).leases as Json[]).map((one) => one.ID).sort();
  return { kvs, lease: { ID, grantedTTL, keys }, leases };
}

describe('flotilla restore with the data of a real etcd', () => {
  let migration: Migration;

  beforeEach(async function () {
    migration = new Migration();
    const reason = lacksEtcd();
    if (reason !== undefined) skip(this, reason);
    await migration.startEtcd();
  });

  afterEach(() => migration.close());

  it("serves the same keys, revisions and leases from a snapshot, and uses none of etcd's later revisions", async () => {
    const filled = await fill(migration.source);
    const before = await contentOf(migration.source, filled);
    await migration.save();
    const lost = Number(((await post(migration.source, 'kv/put', { key: b64('lost') })).header as Json).revision);
    await migration.stopEtcd();
    const { stdout } = await migration.startDirectors(migration.snapshot, ['d1'], '--etcd-http-writes');
    expect(stdout).to.contain(`revision ${filled.last} `).and.contain('keys 103, leases 2');
    const target = migration.targets.get('d1')!;
    expect(await contentOf(target, filled)).to.deep.equal(before);
    expect(await firstOfWatch(target, lost + 1))
      .to.include({ canceled: true })
      .and.have.property('compact_revision');

    const { lease } = filled;
    // The snapshot for rolling back to etcd has the same ID, as the key of the lease.
    await etcdctl([target], [...PATIENT, 'snapshot', 'save', migration.snapshot]);
    expect(readFileSync(migration.snapshot).includes(BigInt(lease).toString(16).padStart(16, '0'), 0, 'hex')).to.equal(
      true,
    );
    expect(Number(lease)).to.be.greaterThan(2 ** 53);
    expect((await post(target, 'lease/keepalive', { ID: lease })).result).to.include({ ID: lease, TTL: '6000' });
    const { header, succeeded } = await post(target, 'kv/txn', {
      compare: [{ target: 'LEASE', key: b64('leased'), lease }],
      success: [{ request_put: { key: b64('leased/too'), lease } }],
    });
    expect([succeeded, Number((header as Json).revision) > lost]).to.deep.equal([true, true]);
    const { key } = await post(target, 'lock/lock', { name: b64('leased/lock'), lease });
    expect(key).to.equal(b64(`leased/lock/${BigInt(lease).toString(16)}`));
    const leased = { key: b64('leased'), range_end: b64('leasee'), count_only: true };
    expect((await post(target, 'kv/range', leased)).count).to.equal('3');
    await post(target, 'lease/revoke', { ID: lease });
    expect((await post(target, 'kv/range', leased)).count).to.equal(undefined);
  });

  it('keeps users, roles and passwords, from the database of a member that has shut down', async () => {
    for (const command of [
      'put a/1 x',
      'put b/1 y',
      'role add r',
      'role grant-permission r read a/ --prefix',
      'user add u:secret',
      'user grant-role u r',
      'user add root:admin',
      'auth enable',
    ]) {
      await etcdctl([migration.source], [...PATIENT, ...command.split(' ')]);
    }
    await migration.stopEtcd();
    await migration.startDirectors(migration.database, ['d1']);
    const get = (...args: string[]) =>
      etcdctl([...migration.targets.values()], [...PATIENT, 'get', ...args]).catch((error: Error) => error.message);
    expect(await get('a/1', '--user', 'u:secret')).to.equal('a/1\nx');
    expect(await get('b/1', '--user', 'u:secret')).to.contain('permission denied');
    expect(await get('a/1', '--user', 'u:wrong')).to.contain('authentication failed');
    expect(await get('a/1')).to.contain('user name is empty');
  });

  it('rejects a truncated snapshot in one line, and creates nothing', async () => {
    await migration.save();
    writeFileSync(migration.snapshot, readFileSync(migration.snapshot).subarray(0, 12_288));
    const data = join(migration.sandbox.dir, 'data');
    const { code, stderr } = await migration.sandbox.run(['restore', migration.snapshot, '--data', data]);
    expect([code, existsSync(data)]).to.deep.equal([1, false]);
    expect(stderr).to.match(/^flotilla: BACKUP_CORRUPT: .* it is truncated: it has 12288 of at least \d+ bytes.*\n$/);
  });
});

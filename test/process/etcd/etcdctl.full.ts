import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect } from 'chai';
import { skip } from '../../support/skip.js';
import { until } from '../cli/flotilla.js';
import { EtcdUp, lacksEtcdctl, startEtcdctl } from './up.js';

describe('etcdctl with `flotilla up --directors 3 --etcd`', () => {
  const cluster = new EtcdUp();
  const etcdctl = async (...args: string[]): Promise<string> => await cluster.etcdctl(args);

  before(async function () {
    const reason = lacksEtcdctl();
    if (reason !== undefined) skip(this, reason);
    await cluster.start();
  });

  after(async () => await cluster.close());

  it('puts, gets and deletes', async () => {
    expect(await etcdctl('put', 'a/1', 'x')).to.equal('OK');
    expect(await etcdctl('put', 'a/2', 'y')).to.equal('OK');
    expect(await etcdctl('get', '--prefix', 'a/')).to.equal('a/1\nx\na/2\ny');
    expect(await etcdctl('del', '--prefix', 'a/')).to.equal('2');
  });

  it('executes transactions, which it reads with and without prompts', async () => {
    const input = 'version("t") = "0"\n\nput t 1\nget t\n\nget other\n\n';
    expect(await cluster.etcdctl(['txn'], { input })).to.match(/^SUCCESS\s+OK\s+t\s1$/);
    expect(await cluster.etcdctl(['txn', '--interactive'], { input })).to.match(/^compares:.*FAILURE$/s);
  });

  it('shows events and leases', async () => {
    const watch = startEtcdctl(cluster.endpoints, 'watch', '--prefix', 'w/');
    // The first event shows that the watch has begun.
    await until(async () => (await etcdctl('put', 'w/first', '')) === 'OK' && watch.output().includes('w/first'));
    const lease = (await etcdctl('lease', 'grant', '60')).split(' ')[1] ?? '';
    await etcdctl('put', 'w/leased', 'v', '--lease', lease);
    expect(await etcdctl('lease', 'keep-alive', '--once', lease)).to.include('TTL(60)');
    expect(await etcdctl('lease', 'timetolive', lease, '--keys')).to.include('w/leased');
    expect(await etcdctl('lease', 'list')).to.include(lease);
    await etcdctl('lease', 'revoke', lease);
    await until(() => /PUT\nw\/leased\nv\nDELETE\nw\/leased/.test(watch.output()));
    await watch.end();
  });

  it('shows the members, their status, their health and alarms', async () => {
    expect((await etcdctl('member', 'list')).split('\n')).to.have.length(3);
    for (const endpoint of cluster.endpoints) {
      expect(await etcdctl('endpoint', 'status', '-w', 'table')).to.include(endpoint);
    }
    const health = JSON.parse(await etcdctl('endpoint', 'health', '--cluster', '-w', 'json')) as { health: boolean }[];
    expect(health.map((each) => each.health)).to.deep.equal([true, true, true]);
    expect(await etcdctl('alarm', 'list')).to.equal('');
    expect(await etcdctl('defrag')).to.include('Finished defragmenting');
  });

  it('compacts, and finds the same data at all members', async () => {
    const { revision } = (JSON.parse(await etcdctl('get', 'none', '-w', 'json')) as Answer).header;
    expect(await etcdctl('compaction', String(revision))).to.equal(`compacted revision ${revision}`);
    const lines = (await etcdctl('endpoint', 'hashkv')).split('\n');
    expect(new Set(lines.map((line) => line.split(', ')[1])).size).to.equal(1);
  });

  it('saves a snapshot that begins like an etcd database', async () => {
    const [first = ''] = cluster.endpoints;
    await cluster.etcdctl(['snapshot', 'save', 'saved.db'], { endpoints: [first] });
    const saved = readFileSync(join(cluster.sandbox.dir, 'saved.db'));
    expect([saved.readUInt32LE(16), saved.length % 512]).to.deep.equal([0xed0c_daed, 32]);
  });

  it('writes for a minute to check the performance', async () => {
    // Whether that is sufficient depends on what else this machine does. The command then exits with an error.
    const report = await etcdctl('check', 'perf').catch(({ stdout }: { stdout: string }) => stdout);
    expect(report).to.match(/(?:PASS|FAIL): .*[Tt]hroughput .*\d+ writes\/s/);
  });

  it('elects one leader, and reports it to observers', async () => {
    const [first, second] = ['one', 'two'].map((name) => startEtcdctl(cluster.endpoints, 'elect', 'boss', name));
    const listener = startEtcdctl(cluster.endpoints, 'elect', '--listen', 'boss');
    await until(() => /^boss\/\w+\n(?:one|two)\n/.test(listener.output()));
    const [leader, other] = listener.output().includes('one') ? [first, second] : [second, first];
    expect(other?.output()).to.equal('');
    // One that is interrupted earlier does not resign.
    await until(() => /boss/.test(leader?.output() ?? ''));
    await leader?.end();
    await until(() => /boss/.test(other?.output() ?? '') && /one.*two|two.*one/s.test(listener.output()));
    await Promise.all([listener.end(), other?.end()]);
  });

  it('holds a lock exclusively while the leader is killed', async () => {
    const script =
      'set -C; : > held || exit 9; until [ -e go ]; do sleep 0.05; done; sleep 0.2; rm held; echo >> turns';
    const holders = Array.from({ length: 6 }, () => etcdctl('lock', 'job', '--', 'sh', '-c', script));
    const ended = Promise.allSettled(holders);
    // As with etcd, a write in flight to a leader that dies has an unknown outcome, and etcdctl gives up. So all six
    // queue for the lock first. Only the first release can hit the dead leader, and its lease then frees the lock.
    await until(async () => (await etcdctl('get', '--prefix', '--keys-only', 'job/')).match(/^job/gm)?.length === 6);
    await cluster.killLeader(() => writeFileSync(join(cluster.sandbox.dir, 'go'), ''));
    const failures = (await ended).flatMap((end) => (end.status === 'rejected' ? [String(end.reason)] : []));
    expect(failures.filter((failure) => !/KV\/DeleteRange.*code = Unavailable/.test(failure))).to.deep.equal([]);
    expect(readFileSync(join(cluster.sandbox.dir, 'turns'), 'utf8')).to.have.lengthOf(6);
  });
});

interface Answer {
  readonly header: { readonly revision: number };
}

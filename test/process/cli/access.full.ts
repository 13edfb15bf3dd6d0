import { X509Certificate } from 'node:crypto';
import { readFileSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { expect } from 'chai';
import { readCertificate } from '../../../src/certs/index.js';
import type { AuditEntry } from '../../../src/entries/admin.js';
import { ensureNodeCertificate } from '../../../src/index.js';
import { type Outcome, Sandbox, type Started, until } from './flotilla.js';

describe('permissions, from the command line', () => {
  const sandbox = new Sandbox();
  const certs = join(sandbox.dir, 'certs');
  let address = '';
  let cluster: Started;

  before(async () => {
    expect((await sandbox.run(['certs', 'init', '--directors', '1', '--workers', '1'])).code).to.equal(0);
    await ensureNodeCertificate({ dir: certs, role: 'client', id: 'anna', organizations: ['shop'] });
    cluster = sandbox.start(['up', '--workers', '1', '--listen', '127.0.0.1:0', '--audit', 'audit.jsonl']);
    address = (await cluster.sees(/ready role=cluster .*address=(\S+)/))[1] ?? '';
  });
  after(async () => await sandbox.clean());

  /** Runs a command as the operator, whose certificate `certs init` has made, or as another client. */
  const flotilla = async (args: string[], as?: string): Promise<Outcome> =>
    await sandbox.run([...args, '--connect', address, ...(as === undefined ? [] : ['--as', as])]);

  it('are set only by the operator, also for an organization, and apply at directors and workers', async () => {
    const rule = ['access', 'set', 'client:O=shop', 'read:shop/*', 'write:shop/*', 'call:echo.*'];
    const refused = await flotilla(rule, 'client');
    expect([refused.code, refused.stderr.includes('has no right "administer"')]).to.deep.equal([1, true]);
    expect((await flotilla(rule)).stdout).to.equal('client:O=shop may read:shop/* write:shop/* call:echo.*\n');
    expect((await flotilla(['access', 'show'])).stdout).to.match(/^client:O=shop +read:shop\/\* write:shop/m);

    expect((await flotilla(['kv', 'put', 'shop/a', '1'], 'anna')).code).to.equal(0);
    expect((await flotilla(['kv', 'put', 'other', '1'], 'anna')).stderr).to.include('has no right "write:other"');
    expect((await flotilla(['call', 'echo.echo', '1'], 'anna')).stdout).to.equal('1\n');
    const call = await flotilla(['call', 'text.count', '{"text":"a"}'], 'anna');
    expect(call.stderr).to.include('has no right "call:text.count"');
    expect((await flotilla(['kv', 'put', 'other', '1'], 'client')).code).to.equal(0);
  });

  it('can end an import midway, which the command reports', async () => {
    sandbox.file('keys.jsonl', '{"key":"shop/imported","value":"1"}\n{"key":"other","value":"2"}\n');
    const { code, stderr } = await flotilla(['kv', 'import', 'keys.jsonl'], 'anna');
    expect(code).to.equal(1);
    expect(stderr).to.include('the import is incomplete').and.to.include('has no right "write:other"');
  });

  it('are explained by a test', async () => {
    const test = (who: string, right: string) => flotilla(['access', 'test', who, right]);
    const no = 'no: the rule for client:O=shop decides\n';
    expect(await test('client:anna', 'write:other')).to.include({ code: 1, stdout: no });
    expect(await test('client:O=shop', 'write:other')).to.include({ code: 1, stdout: no });
    expect(await test('client:web', 'write:other')).to.include({
      code: 0,
      stdout: 'yes: the rule for client:* decides\n',
    });
  });

  it('are added to those that apply, and never to a more general rule by mistake', async () => {
    const granted = await flotilla(['access', 'grant', 'client:anna', 'read:extra']);
    expect(granted.stdout).to.equal('client:anna may read:shop/* write:shop/* call:echo.* read:extra\n');
    expect((await flotilla(['access', 'set', 'client:anna', '--reset'])).code).to.equal(0);
    const unknown = await flotilla(['access', 'grant', 'client:elsewhere', 'read:extra']);
    expect([unknown.code, unknown.stderr.includes('the rule for client:O=shop may apply')]).to.deep.equal([2, true]);
  });

  it('are not copied from the id that a prefix equals, or over a narrower rule', async () => {
    const granted = await flotilla(['access', 'grant', 'client:operator*', 'extra']);
    expect(granted.stdout).to.equal('client:operator* may read:* write:* watch:* call:* extra\n');
    expect((await flotilla(['access', 'set', 'worker:guest-*'])).code).to.equal(0);
    const wider = await flotilla(['access', 'grant', 'worker:O=lab', 'extra']);
    expect([wider.code, wider.stderr.includes('may override the rule for worker:guest-*')]).to.deep.equal([2, true]);
  });

  it('are bounded by the quota of a key prefix', async () => {
    const limit = (...args: string[]) => flotilla(['access', 'limit', ...args]);
    expect((await limit()).stdout).to.equal('no prefix has a limit\n');
    expect((await limit('full/', '--bytes', '1KiB', '--keys', '2')).stdout).to.equal('"full/" is limited\n');
    const full = await flotilla(['kv', 'put', 'full/a', 'x'.repeat(1_020)], 'client');
    expect([full.code, full.stderr.includes('of 1024 allowed bytes')]).to.deep.equal([1, true]);
    expect((await flotilla(['kv', 'put', 'full/a', '1'], 'client')).code).to.equal(0);
    expect((await limit()).stdout).to.match(/^"full\/" +7 B +1 KiB +1 +2$/m);
    expect((await limit('full/', '--reset')).stdout).to.equal('"full/" has no limit now\n');
    expect((await limit('full/')).code).to.equal(2);
  });

  it('are revoked when the certificate is denied, which the cluster’s deny list shows', async () => {
    const { fingerprint256 } = new X509Certificate(readFileSync(join(certs, 'anna.crt')));
    const fingerprint = fingerprint256.replaceAll(':', '').toLowerCase();
    expect((await flotilla(['certs', 'deny', 'anna', '--note', 'lost laptop'])).code).to.equal(0);
    expect((await flotilla(['certs', 'denied'])).stdout).to.match(
      new RegExp(`^${fingerprint} +[0-9a-f]{16} +lost laptop$`, 'm'),
    );
    for (const args of [
      ['kv', 'get', 'shop/a'],
      ['kv', 'put', 'shop/a', '2'],
      ['kv', 'watch', 'shop/'],
      ['call', 'echo.echo', '1'],
    ]) {
      const { code, stderr } = await flotilla(args, 'anna');
      expect(stderr, args.join(' ')).to.match(/^flotilla: UNAUTHENTICATED .* the certificate of client anna is on the/);
      expect(stderr).to.include('is on the deny list; choose another certificate with --as, or let an operator');
      expect(code).to.equal(1);
    }
    expect((await flotilla(['certs', 'deny', 'anna', '--undo'])).code).to.equal(0);
    expect((await flotilla(['certs', 'denied', '--json'])).stdout).to.equal('[]\n');
    // All nodes know it within a second.
    await until(async () => (await flotilla(['kv', 'get', 'shop/a'], 'anna')).stdout === '1\n');
  });

  it('that were used or missing are in the audit log', () => {
    const lines = readFileSync(join(sandbox.dir, 'audit.jsonl'), 'utf8').trimEnd().split('\n');
    const entries = lines.map((line) => JSON.parse(line) as AuditEntry);
    expect(entries.map(({ node, who, what, result }) => [node, who, what, result].join(' '))).to.deep.equal([
      'director:d1 client:client flotilla.access.setRule denied',
      'director:d1 client:operator flotilla.access.setRule ok',
      'director:d1 client:anna flotilla.metadata.execute denied',
      'worker:w1 client:anna text.count denied',
      'director:d1 client:anna flotilla.metadata.executeAll denied',
      ...Array(4).fill('director:d1 client:operator flotilla.access.setRule ok'),
      'director:d1 client:operator flotilla.access.setLimit ok',
      'director:d1 client:operator flotilla.access.setLimit ok',
      'director:d1 client:operator flotilla.access.deny ok',
      'director:d1 client:operator flotilla.access.readmit ok',
    ]);
  });

  it('decide whether an export has the states of actors, and it reports their omission', async () => {
    const lines = ['flotilla', 'flotilla/actors/cart/state/1', 'flotilla0'].map(
      (key) => `{"key":"${key}","value":"1"}\n`,
    );
    sandbox.file('all.jsonl', lines.join(''));
    expect((await flotilla(['kv', 'import', 'all.jsonl'], 'client')).stderr).to.include('the import is incomplete');
    expect((await flotilla(['kv', 'import', 'all.jsonl'])).code).to.equal(0);
    expect((await flotilla(['kv', 'export'])).stdout).to.include(lines.join(''));
    expect((await flotilla(['kv', 'export', '--to', 'flotilla/b'])).stdout).to.equal(lines.slice(0, 2).join(''));
    const partial = await flotilla(['kv', 'export', 'flot'], 'client');
    expect(partial).to.include({ code: 0, stdout: `${lines[0]}${lines[2]}` });
    expect(partial.stderr).to.include('actors, partitions and schedules left out');
    expect((await flotilla(['kv', 'export', 'flotilla/'], 'client')).code).to.equal(1);
    expect((await flotilla(['kv', 'export'], 'anna')).code).to.equal(1);
  });

  it('are restored by an undo only for the revoked key, also if the deny file lacks it', async () => {
    expect((await flotilla(['certs', 'deny', 'anna'])).code).to.equal(0);
    const { fingerprint } = readCertificate(join(certs, 'anna.crt'));
    for (const file of ['anna.crt', 'anna.key', 'denied.txt']) rmSync(join(certs, file));
    expect((await flotilla(['status'], 'anna')).code).to.equal(0);
    expect((await flotilla(['certs', 'deny', 'anna', '--undo'])).stdout).to.match(/^nothing changed: /);
    expect((await flotilla(['certs', 'deny', fingerprint, '--undo'])).stdout).to.match(/^accepted again: /);
  });
});

import { X509Certificate } from 'node:crypto';
import { appendFileSync, mkdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect } from 'chai';
import type { IssueOptions } from '../../../src/certs/development-ca.js';
import {
  addToDenyList,
  DevelopmentCa,
  ensureNodeCertificate,
  formatInitializedFile,
  type InitCertificatesOptions,
  initCertificates,
  readCertificate,
} from '../../../src/certs/index.js';
import { temporaryDirectory } from '../../support/certs.js';

async function folder(caDays = 3_650) {
  const dir = temporaryDirectory();
  const ca = await DevelopmentCa.create({ dir, days: caDays });
  async function issue(id: string, options: Partial<IssueOptions> = {}, issuer = ca): Promise<string> {
    const { certPem, keyPem } = await issuer.issue({ role: 'worker', id, days: 5, ...options });
    writeFileSync(join(dir, `${id}.key`), keyPem);
    writeFileSync(join(dir, `${id}.crt`), certPem);
    return join(dir, `${id}.crt`);
  }
  async function renew(options: Partial<InitCertificatesOptions> = {}): Promise<string> {
    const files = await initCertificates({ dir, directors: 0, workers: 0, clients: 0, renew: true, ...options });
    return files.map(formatInitializedFile).join('\n');
  }
  return { dir, ca, issue, renew };
}

function daysLeft(file: string): number {
  return Math.round((readCertificate(file).notAfterMs - Date.now()) / 86_400_000);
}

describe('renewing the certificates of a directory', () => {
  it('keeps what a custom certificate certifies, and needs no private key', async () => {
    const { dir, ca, issue, renew } = await folder();
    const file = await issue('gateway', {
      role: 'client',
      hosts: ['a.example', '::1'],
      organizations: ['A, Inc.', 'Zoë'],
    });
    rmSync(join(dir, 'gateway.key'));
    const before = new X509Certificate(readFileSync(file));
    expect(await renew({ days: 90, hosts: ['other.example'] })).to.include('renewed  gateway.crt');
    const after = new X509Certificate(readFileSync(file));
    expect(daysLeft(file)).to.equal(90);
    expect(ca.issued(after) && after.publicKey.equals(before.publicKey)).to.equal(true);
    for (const field of ['subject', 'keyUsage'] as const) expect(after[field]).to.deep.equal(before[field]);
    const predecessor = before.fingerprint256.replaceAll(':', '').toLowerCase();
    expect(after.subjectAltName).to.equal(`${before.subjectAltName}, URI:urn:flotilla:renews:${predecessor}`);
    expect(await renew()).to.match(/kept +gateway.crt$/);
  });

  it('renews an expired certificate, and keeps the rest of its chain', async () => {
    const { ca, issue, renew } = await folder();
    const file = await issue('images', { notAfter: new Date(Date.now() - 1_000) });
    appendFileSync(file, ca.certPem);
    await renew();
    expect(daysLeft(file)).to.equal(365);
    expect(readFileSync(file, 'utf8')).to.include(ca.certPem);
  });

  it('says why it skips a file, and continues', async () => {
    const { dir, ca, issue, renew } = await folder();
    const files = [
      await issue('combined'),
      await issue('foreign', {}, await DevelopmentCa.ephemeral()),
      await issue('two'),
    ] as const;
    appendFileSync(files[0], readFileSync(join(dir, 'combined.key')));
    appendFileSync(files[2], readFileSync(files[1]));
    writeFileSync(join(dir, 'empty\u202e.crt'), '');
    writeFileSync(join(dir, 'root.crt'), ca.certPem);
    mkdirSync(join(dir, 'folder.crt'));
    writeFileSync(join(dir, 'zone.old.crt'), readFileSync(await issue('zone')));
    expect(await renew())
      .to.include('combined.crt (skipped: it also has a private key')
      .and.match(/empty\\u202e.crt \(skipped: .* is not a PEM certificate/)
      .and.include('folder.crt (skipped: ')
      .and.include('foreign.crt (skipped: another authority')
      .and.include('root.crt (skipped: it is the certificate of an authority')
      .and.include('two.crt (skipped: it has several')
      .and.include('zone.old.crt (skipped: its id belongs to zone.crt')
      .and.include('renewed  zone.crt');
    expect(files.map(daysLeft)).to.deep.equal([5, 5, 5]);
  });

  for (const id of ['w1', 'images']) {
    it(`does not undo the revocation of ${id}, and neither does the start of that node`, async () => {
      const { dir, issue, renew } = await folder();
      const file = await issue(id);
      addToDenyList(dir, readCertificate(file).fingerprint);
      expect(await renew({ workers: 1 })).to.include(`${id}.crt (skipped: it is revoked`);
      await ensureNodeCertificate({ dir, role: 'worker', id });
      expect(daysLeft(file)).to.equal(5);
    });
  }

  it('gives advice that renews an expiring CA, under which the old certificates stay valid', async () => {
    const { dir, issue, renew } = await folder(3);
    const file = await issue('images');
    const before = new X509Certificate(readFileSync(file));
    expect(await renew()).to.include('delete ca.crt but not ca.key');
    rmSync(join(dir, 'ca.crt'));
    await renew();
    expect(daysLeft(file)).to.equal(365);
    expect(DevelopmentCa.load(dir).issued(before)).to.equal(true);
  });
});

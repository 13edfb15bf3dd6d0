import { createHash, X509Certificate } from 'node:crypto';
import { readFileSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect } from 'chai';
import {
  addToDenyList,
  denyFileOf,
  ensureNodeCertificate,
  formatInitializedFile,
  initCertificates,
  isListed,
  readCertificate,
  readDenyList,
  readFingerprints,
  removeFromDenyList,
  revokedIn,
} from '../../../src/certs/index.js';
import { temporaryDirectory } from '../../support/certs.js';

/** A directory with `w1` and `w2`, which `init` knows, and `gateway`, which it renews without the key. */
async function folder() {
  const dir = temporaryDirectory();
  const options = { dir, directors: 0, workers: 2, clients: 0, days: 5 };
  await initCertificates(options);
  await ensureNodeCertificate({ dir, role: 'client', id: 'gateway', days: 5 });
  return {
    dir,
    read: (id: string) => readCertificate(join(dir, `${id}.crt`)),
    renew: async () => (await initCertificates({ ...options, renew: true })).map(formatInitializedFile).join('\n'),
  };
}

describe('the fingerprints of a certificate', () => {
  it('include the SHA-256 of its public key', async () => {
    const { dir, read } = await folder();
    const key = new X509Certificate(readFileSync(join(dir, 'w1.crt'))).publicKey.export({
      type: 'spki',
      format: 'der',
    });
    expect(read('w1').keyFingerprint).to.equal(createHash('sha256').update(key).digest('hex'));
  });

  it('include those of the last 8 certificates that it renews', async () => {
    const { read, renew } = await folder();
    const history: Record<'w1' | 'gateway', string>[] = [];
    for (let round = 0; round < 9; round += 1) {
      history.unshift({ w1: read('w1').fingerprint, gateway: read('gateway').fingerprint });
      await renew();
    }
    for (const id of ['w1', 'gateway'] as const) {
      expect(read(id).relatedFingerprints).to.deep.equal(history.slice(0, 8).map((each) => each[id]));
    }
  });

  it('include no more than 8 predecessors, whatever its CA has written', async () => {
    const certificate = new X509Certificate(readFileSync(join((await folder()).dir, 'w1.crt')));
    const value = Array(9)
      .fill(`URI:urn:flotilla:renews:${'ab'.repeat(32)}`)
      .join(', ');
    Object.defineProperty(certificate, 'subjectAltName', { value });
    expect(readFingerprints(certificate).relatedFingerprints).to.have.lengthOf(8);
  });

  for (const [entry, isRevoked] of [
    ['certificate', true],
    ['key', true],
    ['earlier', true],
    ['other', false],
  ] as const) {
    it(`${isRevoked ? 'match' : 'do not match'} a deny list with the ${entry} fingerprint`, () => {
      const certificate = { fingerprint: 'certificate', keyFingerprint: 'key', relatedFingerprints: ['earlier'] };
      expect(isListed(certificate, new Set([entry]))).to.equal(isRevoked);
    });
  }
});

describe('a revocation in the deny file', () => {
  it('lists the key and the earlier certificates, also for a bare fingerprint', async () => {
    const { dir, read, renew } = await folder();
    const earlier = read('w1');
    await renew();
    const { fingerprint, keyFingerprint } = read('w1');
    expect(addToDenyList(dir, fingerprint, 'lost')).to.equal(true);
    expect(readDenyList(dir)).to.have.members([fingerprint, keyFingerprint, earlier.fingerprint]);
    expect(addToDenyList(dir, earlier)).to.equal(false);
  });

  it('is undone by any of its fingerprints, even if the certificate is gone, and leaves the others', async () => {
    const { dir, read, renew } = await folder();
    await renew();
    const revoked = read('w1');
    rmSync(join(dir, 'w1.crt'));
    addToDenyList(dir, read('w2'));
    const others = readDenyList(dir);
    for (const entry of [revoked.fingerprint, revoked.keyFingerprint!, revoked.relatedFingerprints![0]!]) {
      addToDenyList(dir, revoked);
      expect(removeFromDenyList(dir, entry)).to.equal(true);
      expect(readDenyList(dir)).to.deep.equal(others);
    }
  });

  it('that has only a certificate covers its key while the directory has it, among unreadable files', async () => {
    const { dir, read } = await folder();
    writeFileSync(join(dir, 'broken.crt'), 'not PEM');
    writeFileSync(denyFileOf(dir), read('w1').fingerprint);
    expect([...revokedIn(dir)]).to.have.members([read('w1').fingerprint, read('w1').keyFingerprint]);
  });

  it('of an earlier certificate stops the renewal of the current one, and is reported', async () => {
    const { dir, read, renew } = await folder();
    const earlier = ['w1', 'gateway'].map((id) => read(id).fingerprint);
    await renew();
    writeFileSync(denyFileOf(dir), earlier.join('\n'));
    const report = await renew();
    for (const id of ['w1', 'gateway']) expect(report).to.include(`kept     ${id}.crt (skipped: it is revoked`);
    expect(report).to.include('renewed  w2.crt');
  });

  it('is reported for a certificate that needs no renewal', async () => {
    const { dir, read, renew } = await folder();
    await ensureNodeCertificate({ dir, role: 'client', id: 'bob' });
    addToDenyList(dir, read('bob'));
    expect(await renew()).to.include('kept     bob.crt (skipped: it is revoked');
  });

  it('is reported if a new certificate is created for the revoked key', async () => {
    const { dir, read, renew } = await folder();
    addToDenyList(dir, read('w1'));
    rmSync(join(dir, 'w1.crt'));
    expect(await renew()).to.include('created  w1.crt (it is revoked');
  });
});

import { X509Certificate } from 'node:crypto';
import { expect } from 'chai';
import { DevelopmentCa } from '../../../../src/certs/index.js';
import { PeerCertificates } from '../../../../src/transport/tls/peer-certificate.js';
import * as pki from '../../../support/pki.js';

const NOBODY: ReadonlySet<string> = new Set();

describe('PeerCertificates', () => {
  let authority: X509Certificate;
  let der: Buffer;
  let fingerprint: string;
  let now: number;

  before(async () => {
    const ca = await DevelopmentCa.ephemeral();
    authority = new X509Certificate(ca.certPem);
    now = Date.now();
    const issued = await ca.issue({ role: 'worker', id: 'w1', notAfter: new Date(now + 60_000) });
    const certificate = new X509Certificate(issued.certPem);
    der = certificate.raw;
    fingerprint = certificate.fingerprint256.replaceAll(':', '').toLowerCase();
  });

  const check = (
    leaf: Uint8Array | undefined,
    expected: { role?: 'worker' | 'director'; id?: string } = {},
    denied: ReadonlySet<string> = NOBODY,
    at = now,
    certificates = new PeerCertificates(),
  ) => {
    const authorities = [authority];
    return certificates.check(
      leaf === undefined ? [] : [leaf],
      'client',
      expected as never,
      { authorities, denied },
      at,
    );
  };

  it('reads identity, fingerprint and expiry', () => {
    const result = check(der, { role: 'worker', id: 'w1' });
    if (!result.accepted) throw new Error(result.why);
    expect(result.identity).to.include({ id: 'w1', role: 'worker', fingerprint });
    expect(result.identity.notAfterMs).to.be.within(now + 59_000, now + 60_000);
  });

  it('reads the organizations in the subject, whatever characters they have', async () => {
    const ca = await DevelopmentCa.ephemeral();
    const organizations = ['shop', 'A, B + C\nO=ops'];
    const { certPem } = await ca.issue({ role: 'client', id: 'anna', organizations });
    const trust = { authorities: [new X509Certificate(ca.certPem)], denied: NOBODY };
    const result = new PeerCertificates().check([new X509Certificate(certPem).raw], 'client', {}, trust, Date.now());
    expect(result.accepted && result.identity.organizations).to.deep.equal(organizations);
  });

  it('reports why a certificate is rejected', () => {
    const refused: [ReturnType<typeof check>, string][] = [
      [check(undefined), 'no certificate'],
      [check(Buffer.from('not a certificate')), 'cannot be read'],
      [check(authority.raw), 'node identity'],
      [check(der, { role: 'director' }), 'expected a director'],
      [check(der, { id: 'w2' }), 'expected w2'],
      [check(der, {}, new Set([fingerprint])), 'deny list'],
      [check(der, {}, NOBODY, now + 61_000), 'expired'],
      [check(der, {}, NOBODY, now - 24 * 3_600_000), 'not valid before'],
    ];
    for (const [result, why] of refused) {
      expect(result.accepted).to.equal(false);
      if (!result.accepted) expect(result.why).to.contain(why);
    }
  });

  it('checks validity and the deny list each time, also for a certificate it knows', () => {
    const certificates = new PeerCertificates();
    expect(check(der, {}, NOBODY, now, certificates).accepted).to.equal(true);
    expect(check(der, {}, new Set([fingerprint]), now, certificates).accepted).to.equal(false);
    expect(check(der, {}, NOBODY, now + 61_000, certificates).accepted).to.equal(false);
    expect(check(der, { role: 'director' }, NOBODY, now, certificates).accepted).to.equal(false);
  });

  it('accepts a root without the CA flag only above an intermediate of the CA file', async () => {
    const root = await pki.authority('Root', undefined, { hasCaFlag: false });
    const intermediate = await pki.authority('Sub', root);
    const trust = { authorities: [intermediate, root].map(({ pem }) => new X509Certificate(pem)), denied: NOBODY };
    const accepts = async (by: pki.Authority) => {
      const { cert } = await pki.issue({ role: 'client', id: 'c1', by });
      return new PeerCertificates().check([new X509Certificate(cert).raw], 'client', {}, trust, now).accepted;
    };
    expect([await accepts(intermediate), await accepts(root)]).to.deep.equal([true, false]);
  });

  it('follows the chain again when the authorities have changed', async () => {
    const certificates = new PeerCertificates();
    const other = new X509Certificate((await DevelopmentCa.ephemeral()).certPem);
    const checkBy = (authorities: readonly X509Certificate[]) =>
      certificates.check([der], 'client', {}, { authorities, denied: NOBODY }, now);
    expect(checkBy([other, authority]).accepted).to.equal(true);
    const refused = checkBy([other]);
    expect(refused.accepted ? '' : refused.why).to.match(
      /worker w1 cannot be trusted: it was not issued by an authority that this node trusts/,
    );
    expect(checkBy([authority]).accepted).to.equal(true);
  });
});

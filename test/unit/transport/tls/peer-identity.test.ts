import { X509Certificate } from 'node:crypto';
import { expect } from 'chai';
import type { CertificatePurpose } from '../../../../src/transport/tls/certificate-chain.js';
import { PeerCertificates } from '../../../../src/transport/tls/peer-certificate.js';
import { type Authority, authority, issue, type NodeTemplate } from '../../../support/pki.js';

describe("the identity in a peer's certificate", () => {
  let root: Authority;
  let certificates: PeerCertificates;

  beforeEach(async () => {
    root = await authority('root');
    certificates = new PeerCertificates();
  });

  async function leaf(template: Partial<NodeTemplate>): Promise<string> {
    return (await issue({ role: 'worker', id: 'w1', by: root, ...template })).cert;
  }

  /** `ROLE ID`, or why the chain is rejected. */
  function identify(pems: string[], purpose: CertificatePurpose = 'client'): string {
    const trust = { authorities: [new X509Certificate(root.pem)], denied: new Set<string>() };
    const chain = pems.map((pem) => new X509Certificate(pem).raw);
    const check = certificates.check(chain, purpose, {}, trust, Date.now());
    return check.accepted ? `${check.identity.role} ${check.identity.id}` : check.why;
  }

  const NONE = /^it carries no \(or more than one\) node identity/;
  const cases: [string, Partial<NodeTemplate>, RegExp][] = [
    ['is read beside the URI of another scheme', { otherUris: ['spiffe://director/d1'] }, /^worker w1$/],
    ['is not read from a DNS name', { dnsName: 'x, URI:flotilla://director/d1' }, /^worker w1$/],
    ['is not read from the middle of a URI', { uri: 'https://x.test/?a, URI:flotilla://director/d1' }, NONE],
    ['is rejected if there is a second one', { otherUris: ['flotilla://director/d1'] }, NONE],
    ['is rejected if there is a second, malformed one', { otherUris: ['flotilla://king/d1'] }, NONE],
    ['is rejected if its role is unknown', { uri: 'flotilla://king/w1' }, NONE],
    ['is rejected if its id has a path', { uri: 'flotilla://worker/w1/x' }, NONE],
  ];
  for (const [name, template, expected] of cases) {
    it(name, async () => {
      expect(identify([await leaf(template)])).to.match(expected);
    });
  }

  it('is not accepted from a server because it was accepted from a client', async () => {
    const pem = await leaf({ usages: ['clientAuth'] });
    expect(identify([pem], 'client')).to.equal('worker w1');
    expect(identify([pem], 'server')).to.include('it is not for a server');
  });

  it('is not accepted without an intermediate because it was accepted with it, nor the reverse', async () => {
    const by = await authority('middle', root);
    const pem = await leaf({ by });
    const results = [[pem], [pem, by.pem], [pem]].map((chain) => identify(chain) === 'worker w1');
    expect(results).to.eql([false, true, false]);
  });
});

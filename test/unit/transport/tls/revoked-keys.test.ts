import { X509Certificate } from 'node:crypto';
import { expect } from 'chai';
import { DevelopmentCa, readFingerprints } from '../../../../src/certs/index.js';
import { PeerCertificates, reasonToDisconnect } from '../../../../src/transport/tls/peer-certificate.js';

describe('a peer whose key is denied', () => {
  for (const isTrusted of [true, false]) {
    it(`is rejected, and ${isTrusted ? 'reported if' : 'not reported unless'} its chain is trusted`, async () => {
      const [ca, rogue] = [await DevelopmentCa.ephemeral(), await DevelopmentCa.ephemeral()];
      const leaf = new X509Certificate((await (isTrusted ? ca : rogue).issue({ role: 'client', id: 'a' })).certPem);
      const denied = new Set([readFingerprints(leaf).keyFingerprint]);
      const certificates = new PeerCertificates();
      const reasons: unknown[] = [];
      certificates.onVerified.add((peer) => reasons.push(reasonToDisconnect(peer, denied, Date.now())));
      const trust = { authorities: [new X509Certificate(ca.certPem)], denied };
      expect(certificates.check([leaf.raw], 'client', {}, trust, Date.now()).accepted).to.equal(false);
      expect(reasons).to.deep.equal(isTrusted ? ['the certificate of client a is on the deny list'] : []);
    });
  }
});

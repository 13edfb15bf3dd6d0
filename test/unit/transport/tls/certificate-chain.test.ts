import { X509Certificate } from 'node:crypto';
import type { DetailedPeerCertificate } from 'node:tls';
import { expect } from 'chai';
import { type CertificatePurpose, chainOf, PeerChain } from '../../../../src/transport/tls/certificate-chain.js';
import { type Authority, authority, issue, type NodeTemplate } from '../../../support/pki.js';

const DAY_MS = 86_400_000;
const UNKNOWN = 'it was not issued by an authority that this node trusts';

const der = ({ pem }: Authority): Uint8Array => new X509Certificate(pem).raw;
const trusted = (...all: Authority[]): X509Certificate[] => all.map(({ pem }) => new X509Certificate(pem));
const expiryMs = ({ pem }: Authority): number => Date.parse(new X509Certificate(pem).validTo);
const inDays = (days: number): Date => new Date(Date.now() + days * DAY_MS);

async function leaf(by: Authority, template: Partial<NodeTemplate> = {}): Promise<Uint8Array> {
  return new X509Certificate((await issue({ role: 'worker', id: 'w1', by, ...template })).cert).raw;
}

/** The same certificate with another signature, which is its last field. */
function forged(certificate: Uint8Array): Uint8Array {
  return Uint8Array.from(certificate, (byte, at) => (at === certificate.length - 1 ? byte ^ 1 : byte));
}

function problemOf(
  chain: Uint8Array[],
  roots: Authority[],
  purpose: CertificatePurpose = 'client',
): string | undefined {
  return new PeerChain(chain, purpose).problem(trusted(...roots), Date.now());
}

describe('the certificate chain of a peer', () => {
  let root: Authority;
  let middle: Authority;
  let stranger: Authority;

  before(async () => {
    root = await authority('root');
    middle = await authority('middle', root);
    stranger = await authority('stranger');
  });

  type Case = () => Promise<[chain: Uint8Array[], roots: Authority[]]>;

  const accepted: Record<string, Case> = {
    'a leaf of the root': async () => [[await leaf(root)], [root]],
    'a leaf of the second root': async () => [[await leaf(root)], [stranger, root]],
    'an intermediate that the peer sends': async () => [[await leaf(middle), der(middle)], [root]],
    'an intermediate of the CA file': async () => [[await leaf(middle)], [middle, root]],
    'a chain that includes the root': async () => [[await leaf(middle), der(middle), der(root)], [root]],
    'a chain with unrelated and unparsable extras': async () => [
      [await leaf(middle), der(stranger), Uint8Array.of(1), der(middle)],
      [root],
    ],
    'a cross-signed intermediate whose first path leads nowhere': async () => {
      const other = await authority('middle', stranger, { key: middle.key });
      return [[await leaf(middle), der(other), der(middle)], [root]];
    },
    'a root without the CA flag above an intermediate of the CA file': async () => {
      const old = await authority('old', undefined, { hasCaFlag: false });
      const below = await authority('below', old);
      return [[await leaf(below)], [below, old]];
    },
  };
  for (const [name, build] of Object.entries(accepted)) {
    it(`accepts ${name}`, async () => {
      expect(problemOf(...(await build()))).to.equal(undefined);
    });
  }

  const rejected: Record<string, Case> = {
    'a leaf of another root': async () => [[await leaf(stranger)], [root]],
    'any leaf if no CA is trusted': async () => [[await leaf(root), der(root)], []],
    "a leaf that names the root, but has another key's signature": async () => [
      [await leaf({ ...root, key: stranger.key })],
      [root],
    ],
    "a leaf that has the root's signature, but names another issuer": async () => [
      [await leaf({ ...root, name: 'other' })],
      [root],
    ],
    'a forged leaf below a true intermediate': async () => [[forged(await leaf(middle)), der(middle)], [root]],
    'a true leaf below a forged intermediate': async () => [[await leaf(middle), forged(der(middle))], [root]],
    'a chain that lacks its intermediate': async () => [[await leaf(middle)], [root]],
    'an intermediate of the CA file without its root': async () => [[await leaf(middle)], [middle]],
    'a root that only the peer sends': async () => [[await leaf(stranger), der(stranger)], [root]],
    "a root that the peer sends under the trusted root's name": async () => {
      const twin = await authority('root');
      return [[await leaf(twin), der(twin)], [root]];
    },
    'a self-signed leaf': async () => [[der(stranger)], [root]],
    'an intermediate without the CA flag': async () => {
      const plain = await authority('plain', root, { hasCaFlag: false });
      return [[await leaf(plain), der(plain)], [root]];
    },
    'a root without the CA flag directly above the leaf': async () => {
      const old = await authority('old', undefined, { hasCaFlag: false });
      return [[await leaf(old)], [old]];
    },
    'two intermediates that have issued each other': async () => {
      const loop = await authority('root', middle, { key: root.key });
      return [[await leaf(middle), der(middle), der(loop)], [stranger]];
    },
  };
  for (const [name, build] of Object.entries(rejected)) {
    it(`rejects ${name}`, async () => {
      expect(problemOf(...(await build()))).to.equal(UNKNOWN);
    });
  }

  it('rejects an empty chain, and an unparsable leaf before a valid one', async () => {
    expect(problemOf([], [root])).to.equal('there is no certificate');
    expect(problemOf([Uint8Array.of(1), await leaf(root)], [root])).to.equal('there is no certificate');
  });

  it('accepts a leaf only for the purposes that it lists, or for all if it lists none', async () => {
    const problems = (chain: Uint8Array[]) => [problemOf(chain, [root], 'client'), problemOf(chain, [root], 'server')];
    expect(problems([await leaf(root, { usages: ['clientAuth'] })])).to.eql([undefined, 'it is not for a server']);
    expect(problems([await leaf(root, { usages: ['serverAuth'] })])).to.eql(['it is not for a client', undefined]);
    expect(problems([der(await authority('leaf', root, { hasCaFlag: false }))])).to.eql([undefined, undefined]);
  });

  it('follows four intermediates, but not five', async () => {
    const issuers = [middle];
    while (issuers.length < 5) issuers.unshift(await authority(`level ${issuers.length}`, issuers[0]));
    const below = async (all: Authority[]) => problemOf([await leaf(all[0]!), ...all.map(der)], [root]);
    expect(await below(issuers.slice(1))).to.equal(undefined);
    expect(await below(issuers)).to.match(/^no authority .* within 4 intermediates/);
  });

  it('accepts an issuer from the first millisecond of its validity', async () => {
    const chain = [await leaf(root)];
    const fromMs = Date.parse(new X509Certificate(root.pem).validFrom);
    expect(new PeerChain(chain, 'client').problem(trusted(root), fromMs - 1)).to.equal(UNKNOWN);
    expect(new PeerChain(chain, 'client').problem(trusted(root), fromMs)).to.equal(undefined);
  });

  for (const [first, rootDays, middleDays] of [
    ['top', 1, 2],
    ['below', 2, 1],
  ] as const) {
    it(`loses its trust when the first of its issuers expires, if that is "${first}"`, async () => {
      const top = await authority('top', undefined, { notAfter: inDays(rootDays) });
      const below = await authority('below', top, { notAfter: inDays(middleDays) });
      const [chain, roots] = [new PeerChain([await leaf(below), der(below)], 'client'), trusted(top)];
      const endMs = expiryMs({ top, below }[first]);
      expect(chain.problem(roots, endMs)).to.equal(undefined);
      expect(chain.problem(roots, endMs + 1)).to.equal(
        `its authority "CN=${first}" expired at ${new Date(endMs).toISOString()}`,
      );
    });
  }

  it('continues with the renewed certificate of an issuer that has expired', async () => {
    const old = await authority('root', undefined, { key: root.key, notAfter: inDays(1) });
    const [chain, roots] = [new PeerChain([await leaf(root)], 'client'), trusted(old, root)];
    expect(chain.problem(roots, expiryMs(old))).to.equal(undefined);
    expect(chain.problem(roots, expiryMs(old) + 1)).to.equal(undefined);
  });

  it('does not name an expired issuer that was never trusted', async () => {
    const chain = new PeerChain([await leaf(stranger), der(stranger)], 'client');
    expect(chain.problem(trusted(root), expiryMs(stranger) + 1)).to.equal(UNKNOWN);
  });

  it('follows each change of the CAs, and verifies nothing in between', async () => {
    const chain = new PeerChain([await leaf(root)], 'client');
    const roots = trusted(root);
    expect(chain.problem(roots, Date.now())).to.equal(undefined);
    roots.pop();
    expect(chain.problem(roots, Date.now())).to.equal(undefined);
    expect(chain.problem(trusted(stranger), Date.now())).to.equal(UNKNOWN);
    expect(chain.problem(trusted(stranger, root), Date.now())).to.equal(undefined);
  });

  it("does not depend on the TLS library's buffers", async () => {
    const bytes = await leaf(root);
    const chain = new PeerChain([bytes], 'client');
    bytes.fill(0);
    expect(chain.problem(trusted(root), Date.now())).to.equal(undefined);
  });

  it('is read from node:tls up to the root, which is its own issuer', () => {
    const top = { raw: Buffer.of(2) } as DetailedPeerCertificate;
    top.issuerCertificate = top;
    const own = { raw: Buffer.of(1), issuerCertificate: top } as DetailedPeerCertificate;
    expect(chainOf(own)).to.have.ordered.members([own, top]);
    expect(chainOf({} as DetailedPeerCertificate)).to.eql([]);
  });
});

import { mkdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect } from 'chai';
import { systemClock } from '../../../../src/system/index.js';
import { loadTlsMaterial } from '../../../../src/transport/tls/key-material.js';
import { temporaryDirectory, testTls } from '../../../support/certs.js';
import { type Authority, authority, explicitKey, issue, type NodeTemplate } from '../../../support/pki.js';
import { rejects } from '../../../support/rejects.js';

describe('loadTlsMaterial', () => {
  const a = 'a1'.repeat(32);
  const b = 'b2'.repeat(32);

  async function withDenyFile(text?: string) {
    const denyFile = join(temporaryDirectory(), 'denied.txt');
    if (text !== undefined) writeFileSync(denyFile, text);
    return loadTlsMaterial({ ...(await testTls({ role: 'worker', id: 'w1' })).files, denyFile }, systemClock);
  }

  it('reads a deny list with line ends of either kind and comments', async () => {
    const { denied } = await withDenyFile(`# head\r\n${a} # stolen\r\n\r\n${b}\n`);
    expect([...denied]).to.deep.equal([a, b]);
  });

  it('treats a missing deny list as empty', async () => {
    expect((await withDenyFile()).denied.size).to.equal(0);
  });

  it('fails to start with a deny list that cannot be read', async () => {
    const denyFile = join(temporaryDirectory(), 'denied.txt');
    mkdirSync(denyFile);
    const { files } = await testTls({ role: 'worker', id: 'w1' });
    await rejects(loadTlsMaterial({ ...files, denyFile }, systemClock), /denied\.txt cannot be read/, 'CERT_INVALID');
    await rejects(withDenyFile(`${a}\n${a}0\n`), /denied\.txt:2: .* is not a SHA-256 fingerprint/, 'CERT_INVALID');
  });

  it('explains how to renew an expired certificate', async () => {
    const { files } = await testTls({ role: 'worker', id: 'w1', fault: 'expired' });
    await rejects(loadTlsMaterial(files, systemClock), /`flotilla certs init --renew`/, 'CERT_INVALID');
  });
});

describe('the chain of a node', () => {
  type Template = Parameters<typeof authority>[2];
  const FOR_SERVERS: Template = { usages: ['serverAuth'] };
  const FOR_CLIENTS: Template = { usages: ['clientAuth'] };

  /** @param templates the root, followed by the intermediates; the first `trusted` are in the CA file */
  async function pemOf(templates: readonly Template[], leaf: Partial<NodeTemplate> = {}, trusted = 1) {
    const issuers: Authority[] = [];
    for (const template of templates) issuers.push(await authority(`CA${issuers.length}`, issuers.at(-1), template));
    const { cert, key } = await issue({ role: 'worker', id: 'n1', by: issuers.at(-1)!, ...leaf });
    const pems = issuers.map(({ pem }) => pem);
    return { ca: pems.slice(0, trusted).join(''), cert: cert + pems.slice(trusted).join(''), key };
  }
  const plain = (count: number): Template[] => Array(count).fill({});

  for (const [name, make, cause] of [
    ['5 intermediates', () => pemOf(plain(6)), /tls\.cert has 5 intermediates, but peers read 4/],
    ['an intermediate for servers', () => pemOf([{}, FOR_SERVERS, {}]), /issuer "CN=CA1" .* usage clientAuth/],
    ['an intermediate for clients', () => pemOf([{}, FOR_CLIENTS]), /issuer "CN=CA1" .* usage serverAuth/],
    [
      'a client for servers',
      () => pemOf([{}], { role: 'client', usages: ['serverAuth'] }),
      /tls\.cert lacks .* clientAuth/,
    ],
    ['explicit curve parameters', () => pemOf([{}], { key: explicitKey() }), /tls\.cert .* explicit .*named_curve/],
    ['a root with such parameters', () => pemOf([{ key: explicitKey() }]), /issuer "CN=CA0" .* explicit curve/],
  ] as const) {
    it(`is rejected with its cause for ${name}`, async () => {
      await rejects(loadTlsMaterial(await make(), systemClock), cause, 'CERT_INVALID');
    });
  }

  it('does not prevent the removal of its own CAs', async () => {
    const pem = await pemOf(plain(6), {}, 2);
    const files = { ...pem, cert: (await loadTlsMaterial(pem, systemClock)).cert };
    const previous = await loadTlsMaterial(files, systemClock);
    const { pem: ca } = await authority('Other');
    const reloaded = await loadTlsMaterial({ ...files, ca }, systemClock, previous);
    expect(reloaded.authorities).to.have.length(1);
  });

  for (const [name, make] of [
    ['4 intermediates', () => pemOf(plain(5))],
    ['5 intermediates, of which one is in the CA file', () => pemOf(plain(6), {}, 2)],
    ['a root for servers', () => pemOf([FOR_SERVERS])],
    ['an intermediate for servers in the CA file', () => pemOf([{}, FOR_SERVERS], {}, 2)],
    ['a client below an intermediate for clients', () => pemOf([{}, FOR_CLIENTS], { role: 'client' })],
    ['a server below an intermediate for servers', () => pemOf([{}, FOR_SERVERS], { usages: ['serverAuth'] })],
  ] as const) {
    it(`is accepted with ${name}`, async () => {
      expect((await loadTlsMaterial(await make(), systemClock)).usage.asServer).to.equal(undefined);
    });
  }
});

import { createPrivateKey, generateKeyPairSync, X509Certificate } from 'node:crypto';
import { readFileSync, writeFileSync } from 'node:fs';
import { basename, join } from 'node:path';
import { expect } from 'chai';
import { type NodeRole, silentLogger } from '../../../../src/base/index.js';
import { ensureNodeCertificate, readCertificate } from '../../../../src/certs/index.js';
import { Director, Worker } from '../../../../src/index.js';
import type { TlsFiles } from '../../../../src/transport/index.js';
import type { QuicEndpoint } from '../../../../src/transport/quic/index.js';
import { temporaryDirectory } from '../../../support/certs.js';
import { type Authority, authority, explicitKey, issue, type NodeTemplate } from '../../../support/pki.js';
import { rejects } from '../../../support/rejects.js';
import { describeTransports } from '../tcp/support.js';
import { closeEndpoints, connect, echo, listenEcho } from './support.js';

type Contents = Readonly<Record<'ca' | 'cert' | 'key', string | Buffer>>;

describeTransports('certificates from CAs other than the development CA', (endpoint) => {
  let root: Authority;
  let upper: Authority;
  let lower: Authority;
  let dir = '';

  before(async () => {
    root = await authority('Root');
    upper = await authority('Upper', root);
    lower = await authority('Lower', upper);
  });
  beforeEach(() => {
    dir = temporaryDirectory();
  });
  afterEach(closeEndpoints);

  async function contents(template: Partial<NodeTemplate> = {}) {
    return { ca: root.pem, ...(await issue({ role: 'director', id: 'n1', by: root, ...template })) };
  }

  function write({ ca, cert, key }: Contents): Required<TlsFiles> {
    const at = (name: string): string => join(dir, name);
    const files = { caFile: at('ca.crt'), certFile: at('n1.crt'), keyFile: at('n1.key'), denyFile: at('denied.txt') };
    writeFileSync(files.caFile, ca);
    writeFileSync(files.certFile, cert);
    writeFileSync(files.keyFile, key);
    return files;
  }

  /** A peer that has only the root connects to the server. */
  async function expectReachable(server: QuicEndpoint, template: Partial<NodeTemplate> = {}): Promise<void> {
    const client = await endpoint('client', 'c1', { tls: await contents({ role: 'client', id: 'c1', ...template }) });
    const connection = await connect(client, server, { role: server.identity.role }).open();
    expect(await echo(connection, 'hello')).to.equal('hello');
  }

  async function serve(given: Contents, role: NodeRole = 'director', logger = silentLogger): Promise<QuicEndpoint> {
    write(given);
    const tls = { ...(await ensureNodeCertificate({ dir, role, id: 'n1' })), reloadIntervalMs: 0 };
    const server = await endpoint(role, 'n1', { tls, logger });
    listenEcho(server);
    return server;
  }

  const LAYOUTS: Record<string, (pem: string) => string> = {
    'a byte order mark': (pem) => `\uFEFF${pem}`,
    CRLF: (pem) => pem.replaceAll('\n', '\r\n'),
    'no line end between blocks': (pem) => pem.replaceAll('-----\n-----', '----------').trim(),
    'the indentation of YAML': (pem) => pem.replaceAll(/^/gm, '    '),
    'spaces for line ends': (pem) => pem.replaceAll('\n', ' '),
    'escaped line ends': (pem) => JSON.stringify(pem),
    'bag attributes': (pem) => `Bag Attributes\n friendlyName: Jürgen\n${pem}`,
  };
  for (const [name, layout] of Object.entries(LAYOUTS)) {
    it(`work with ${name}`, async () => {
      const { ca, cert, key } = await contents({ by: upper });
      await expectReachable(await serve({ ca: layout(ca), cert: layout(cert + upper.pem), key: layout(key) }));
    });
  }

  it('work with the chain in any order, in either file, and in one file with the key', async () => {
    const own = await contents({ by: lower });
    const all = root.pem + upper.pem + own.key + own.cert + lower.pem + upper.pem;
    for (const form of [{ cert: all, key: all }, { ca: lower.pem + root.pem + upper.pem }]) {
      const server = await serve({ ...own, ...form });
      await expectReachable(server);
      expect(readCertificate(join(dir, 'n1.crt')).fingerprint).to.equal(server.identity.fingerprint);
    }
  });

  it('work with Ed25519, P-384, P-521 and RSA keys on both sides', async () => {
    for (const { privateKey: key } of [
      generateKeyPairSync('ed25519'),
      generateKeyPairSync('ec', { namedCurve: 'P-384' }),
      generateKeyPairSync('ec', { namedCurve: 'P-521' }),
      generateKeyPairSync('rsa', { modulusLength: 2048 }),
    ]) {
      await expectReachable(await serve(await contents({ key })), { key });
    }
  });

  it('need neither serverAuth nor a DNS name for a client', async () => {
    await expectReachable(await serve(await contents()), { usages: ['clientAuth'], dnsName: 'laptop.example' });
  });

  it('are also verified when a client renews them', async () => {
    const own = { role: 'client', usages: ['clientAuth'], dnsName: 'laptop.example' } as const;
    const client = await endpoint('client', 'n1', { tls: { ...write(await contents(own)), reloadIntervalMs: 0 } });
    write(await contents({ ...own, criticalOid: '1.2.3.4' }));
    expect(await client.reloadTls()).to.equal(false);
    write(await contents(own));
    expect(await client.reloadTls()).to.equal(true);
  });

  const encrypted = async (type: 'pkcs8' | 'sec1'): Promise<Contents> => {
    const own = await contents();
    return {
      ...own,
      key: createPrivateKey(own.key).export({ type, format: 'pem', cipher: 'aes256', passphrase: 'abcd' }),
    };
  };
  const below = async (by: Authority, ...above: Authority[]): Promise<Contents> => {
    const own = await contents({ by });
    return { ...own, cert: [own.cert, by.pem, ...above.map(({ pem }) => pem)].join('') };
  };
  const FAULTS: Record<string, readonly [() => Promise<Contents>, RegExp]> = {
    'an intermediate as the only authority': [
      async () => ({ ...(await contents({ by: upper })), ca: upper.pem }),
      /ca\.crt has the intermediate "CN=Upper" .*append the root/,
    ],
    'a node certificate as the only authority': [
      async () => contents().then((own) => ({ ...own, ca: own.cert })),
      /ca\.crt has no certificate of an authority/,
    ],
    'a chain that is longer than an authority allows': [
      async () => {
        const limited = await authority('Limited', root, { pathLength: 0 });
        return await below(await authority('Deep', limited), limited);
      },
      /n1\.crt fails a TLS handshake .*path length/,
    ],
    'an intermediate for servers': [
      async () => below(await authority('Servers', root, { usages: ['serverAuth'] })),
      /issuer "CN=Servers" of .*n1\.crt lacks the extended key usage clientAuth/,
    ],
    'five intermediates': [
      async () => {
        const chain = [lower, upper];
        for (const name of ['Third', 'Fourth', 'Fifth']) chain.unshift(await authority(name, chain[0]));
        return await below(...(chain as [Authority, ...Authority[]]));
      },
      /n1\.crt has 5 intermediates, but peers read 4/,
    ],
    'explicit curve parameters': [() => contents({ key: explicitKey() }), /n1\.crt has a key with explicit curve/],
    'an unknown critical extension': [() => contents({ criticalOid: '1.2.3.4' }), /n1\.crt .*critical extension/],
    'no identity': [() => contents({ uri: 'spiffe://example.org/n1' }), /n1\.crt .*flotilla:\/\//],
    'an Ed448 key': [
      () => contents({ key: generateKeyPairSync('ed448').privateKey }),
      /n1\.key is a key of type ed448/,
    ],
    'an encrypted PKCS #8 key': [() => encrypted('pkcs8'), /n1\.key is encrypted/],
    'an encrypted SEC 1 key': [() => encrypted('sec1'), /n1\.key is encrypted/],
    DER: [async () => ({ ...(await contents()), ca: new X509Certificate(root.pem).raw }), /ca\.crt: .*DER.* to PEM/],
    'a file that is cut off': [
      async () => ({ ...(await contents()), ca: root.pem + upper.pem.slice(0, 200) }),
      /ca\.crt:\d+: the certificate has no END line/,
    ],
    'a key in place of the certificate': [
      async () => contents().then((own) => ({ ...own, cert: own.key })),
      /n1\.crt is not a PEM certificate: it has only PRIVATE KEY/,
    ],
  };
  for (const [name, [make, cause]] of Object.entries(FAULTS)) {
    it(`are rejected with file and cause for ${name}, at startup and on renewal`, async () => {
      const errors: string[] = [];
      const logger = { ...silentLogger, error: (fields: object) => void errors.push(Object.values(fields).join()) };
      const server = await serve(await contents(), 'director', logger);
      const tls = write(await make());
      await rejects(endpoint('director', 'n1', { tls }), cause, 'CERT_INVALID');
      expect([await server.reloadTls(), await server.reloadTls()]).to.deep.equal([false, false]);
      expect(errors).to.have.length(1);
      expect(errors[0]).to.match(cause);
      await expectReachable(server);
    });
  }

  /** These work with some peers, or in one direction. */
  const FLAWS: typeof FAULTS = {
    'a missing intermediate': [() => contents({ by: upper }), /n1\.crt .* ends at the issuer "CN=Upper"/],
    'an expired intermediate': [
      async () => below(await authority('Old', root, { notAfter: new Date(Date.now() - 60_000) })),
      /n1\.crt has "CN=Old", an authority that expired at/,
    ],
    'no DNS name of the role': [
      () => contents({ dnsName: 'host.example' }),
      /n1\.crt lacks .*director\.flotilla\.internal/,
    ],
    'no serverAuth': [() => contents({ usages: ['clientAuth'] }), /n1\.crt lacks the extended key usage serverAuth/],
    'no clientAuth': [() => contents({ usages: ['serverAuth'] }), /n1\.crt lacks the extended key usage clientAuth/],
  };
  for (const [name, [make, cause]] of Object.entries(FLAWS)) {
    it(`cause a warning at startup and are rejected on renewal for ${name}`, async () => {
      const lines: string[] = [];
      const log = (fields: object): void => void lines.push(Object.values(fields).join());
      const server = await serve(await contents(), 'director', { ...silentLogger, error: log });
      const tls = { ...write(await make()), reloadIntervalMs: 0 };
      const flawed = await endpoint('director', 'n1', { tls, logger: { ...silentLogger, warn: log } });
      expect(await server.reloadTls()).to.equal(false);
      expect(
        lines.map((line) => cause.test(line)),
        lines.join('\n'),
      ).to.deep.equal([true, true]);
      await expectReachable(server);
      write(await make());
      expect(await flawed.reloadTls(), 'a renewal that is no worse').to.equal(true);
    });
  }

  it('do not start a director that nobody can reach, or a worker that cannot register', async () => {
    const common = { listen: '127.0.0.1:0', logger: silentLogger };
    const tls = await contents({ dnsName: 'host.example' });
    await rejects(Director.start({ ...common, tls }), /director\.flotilla\.internal/, 'CERT_INVALID');
    const worker = {
      ...common,
      join: '127.0.0.1:1',
      services: [],
      tls: await contents({ role: 'worker', usages: ['serverAuth'] }),
    };
    await rejects(Worker.start(worker), /clientAuth/, 'CERT_INVALID');
  });

  it('let a director serve with separate CAs for servers and clients', async () => {
    const clients = await authority('Clients');
    const server = await endpoint('director', 'n1', {
      tls: { ...(await contents({ usages: ['serverAuth'] })), ca: clients.pem },
    });
    listenEcho(server);
    await expectReachable(server, { by: clients });
  });

  /** How the server treats a client of this CA, which sends its whole chain. */
  async function accepts(server: QuicEndpoint, by: Authority, ...above: Authority[]): Promise<boolean> {
    const own = await contents({ role: 'client', id: 'c1', by });
    const cert = [own.cert, by.pem, ...above.map(({ pem }) => pem)].join('');
    const dialled = connect(await endpoint('client', 'c1', { tls: { ...own, cert } }), server, { role: 'director' });
    const answer = dialled.open().then((connection) => echo(connection, 'hello'));
    return await Promise.race([
      answer.then(
        (text) => text === 'hello',
        () => false,
      ),
      dialled.end().then(
        () => false,
        () => false,
      ),
    ]);
  }

  it('lose trust as soon as their root is removed or commented out, also if it is that of the node', async () => {
    const [own, other] = [await contents(), await authority('Other')];
    for (const rest of [upper.pem, `#${root.pem}`]) {
      const server = await serve({ ...own, ca: other.pem + root.pem + upper.pem });
      expect(await accepts(server, upper)).to.equal(true);
      write({ ...own, ca: other.pem + rest });
      expect(await server.reloadTls()).to.equal(true);
      expect([await accepts(server, upper), await accepts(server, other)]).to.deep.equal([false, true]);
    }
  });

  it('are not replaced by a renewal of a worker that lacks its intermediate or names another node', async () => {
    const server = await serve(await contents({ role: 'worker' }), 'worker');
    for (const template of [{ by: upper }, { id: 'n2' }, { role: 'client' }] as const) {
      write(await contents({ role: 'worker', ...template }));
      expect(await server.reloadTls()).to.equal(false);
    }
    await expectReachable(server);
  });

  it('let a client start, with a warning, when only its peers trust its CA', async () => {
    const other = await authority('Clients');
    const server = await serve({ ...(await contents()), ca: root.pem + other.pem });
    const warnings: object[] = [];
    const logger = { ...silentLogger, warn: (fields: object) => void warnings.push(fields) };
    const client = await endpoint('client', 'c1', { tls: await contents({ role: 'client', by: other }), logger });
    await connect(client, server, { role: 'director' }).open();
    expect(JSON.stringify(warnings)).to.include('CN=Clients');
  });

  it('do not delay a change of the deny list while a renewal is rejected', async () => {
    const server = await serve(await contents());
    const { denyFile } = write(await contents({ by: upper }));
    const printed = `sha256 Fingerprint=${Array(32).fill('AB').join(':')}`;
    writeFileSync(denyFile, `\uFEFF${printed}\r\n`);
    expect(await server.reloadTls()).to.equal(true);
    expect([...server.trust.denied]).to.deep.equal(['ab'.repeat(32)]);
  });

  it('fail the start in UTF-16, and are reported at a reload without lifting a denial', async () => {
    const errors: object[] = [];
    const logger = { ...silentLogger, error: (fields: object) => void errors.push(fields) };
    const own = await contents();
    const tls = { ...write(own), reloadIntervalMs: 0 };
    writeFileSync(tls.denyFile, `${'ab'.repeat(32)}\n`);
    const server = await endpoint('director', 'n1', { tls, logger });
    for (const file of [tls.denyFile, tls.caFile, tls.certFile, tls.keyFile]) {
      const text = readFileSync(file, 'utf8');
      const message = new RegExp(`${basename(file)}: the text is not UTF-8.*PowerShell`);
      for (const mark of ['\uFEFF', '']) {
        writeFileSync(file, mark + text, 'utf16le');
        await rejects(endpoint('director', 'n1', { tls }), message, 'CERT_INVALID');
        errors.length = 0;
        expect(await server.reloadTls()).to.equal(false);
        expect(JSON.stringify(errors)).to.match(message);
        expect([...server.trust.denied]).to.deep.equal(['ab'.repeat(32)]);
        writeFileSync(file, text);
        await server.reloadTls();
      }
    }
    writeFileSync(tls.denyFile, '');
  });
});

import { createPrivateKey } from 'node:crypto';
import { readFileSync, writeFileSync } from 'node:fs';
import { Agent, request } from 'node:https';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { expect } from 'chai';
import type { NodeRole } from '../../../src/base/index.js';
import {
  addToDenyList,
  DevelopmentCa,
  ensureNodeCertificate,
  readCertificate,
  removeFromDenyList,
} from '../../../src/certs/index.js';
import {
  ClusterClient,
  Director,
  defineService,
  formatAddress,
  implement,
  type RpcError,
  serverStream,
  silentLogger,
  unary,
  Worker,
} from '../../../src/index.js';
import { jobs } from '../../../src/jobs/index.js';
import { temporaryDirectory } from '../../support/certs.js';

const Vault = defineService('vault', { read: unary<string, string>(), follow: serverStream<string, string>() });

/** A director, its operator, and certificates that are each in their own directory, as on separate machines. */
async function start(protocol: 'auto' | 'tcp' = 'auto') {
  const caDir = temporaryDirectory();
  const ca = await DevelopmentCa.create({ dir: caDir });
  const open: AsyncDisposable[] = [];

  /** @param sameKeyAs renews that certificate as another CA's tools would, which do not name it in the new one */
  async function issue(role: NodeRole, id: string, sameKeyAs?: { readonly keyFile: string }) {
    const dir = temporaryDirectory();
    const key = sameKeyAs && { key: createPrivateKey(readFileSync(sameKeyAs.keyFile)) };
    const { certPem, keyPem } = await ca.issue({ role, id, hosts: ['localhost', '127.0.0.1'], ...key });
    const [certFile, keyFile] = [join(dir, `${id}.crt`), join(dir, `${id}.key`)];
    writeFileSync(certFile, certPem);
    writeFileSync(keyFile, keyPem);
    const denyFile = join(dir, 'denied.txt');
    return { caFile: join(caDir, 'ca.crt'), certFile, keyFile, denyFile, reloadIntervalMs: 100 };
  }
  type Files = Awaited<ReturnType<typeof issue>>;

  const common = { logger: silentLogger, transport: { protocol } };
  const directorFiles = await issue('director', 'd1');
  const ports = { listen: '127.0.0.1:0', http: '0.0.0.0:0', etcd: '127.0.0.1:0' };
  const director = await Director.start({ ...common, ...ports, tls: directorFiles });
  open.push(director);
  const directors = formatAddress(director.address);

  async function connect(tls: Pick<Files, 'caFile' | 'certFile' | 'keyFile'>): Promise<ClusterClient> {
    const client = await ClusterClient.connect({ ...common, tls, directors });
    open.push(client);
    return client;
  }

  async function startWorker(tls: Files, tags = {}): Promise<Worker> {
    const service = implement(Vault, {
      read: (): string => worker.id,
      async *follow(_input, { signal }) {
        yield 'open';
        await new Promise((resolve) => signal.addEventListener('abort', resolve));
      },
    });
    const worker = await Worker.start({
      ...common,
      tls,
      tags,
      listen: '127.0.0.1:0',
      join: directors,
      services: [service],
    });
    open.push(worker);
    return worker;
  }

  /** Whether the cluster port, the etcd port and the HTTPS port accept a certificate. */
  async function access(tls: Pick<Files, 'caFile' | 'certFile' | 'keyFile'>): Promise<boolean[]> {
    const failure = await errorOf(connect(tls).then((client) => client.close()));
    if (failure !== undefined) expect(failure.message).to.include('is on the deny list');
    const urls = [`https://${formatAddress(director.etcdAddress!)}/kv/a`, `${director.dashboardUrl}metrics`];
    return [failure === undefined, ...(await Promise.all(urls.map((url) => isServed(url, tls))))];
  }

  const operatorFiles = await issue('client', 'operator');
  const operator = await connect(operatorFiles);
  return {
    caDir,
    issue,
    connect,
    startWorker,
    access,
    director,
    directorFiles,
    operator,
    operatorFiles,
    async [Symbol.asyncDispose]() {
      for (const node of open.reverse()) await node[Symbol.asyncDispose]();
    },
  };
}

function isServed(url: string, files: { caFile: string; certFile: string; keyFile: string }): Promise<boolean> {
  const [ca, cert, key] = [files.caFile, files.certFile, files.keyFile].map((file) => readFileSync(file));
  return new Promise((resolve) => {
    const asked = request(url, { agent: new Agent({ ca, cert, key, keepAlive: false }) }, (response) => {
      response.resume().on('end', () => resolve(response.statusCode !== 403));
    });
    asked.on('error', () => resolve(false)).end();
  });
}

function errorOf(call: Promise<unknown>): Promise<RpcError | undefined> {
  return call.then(
    () => undefined,
    (error) => error,
  );
}

async function until(condition: () => boolean): Promise<void> {
  while (!condition()) await sleep(20);
}

const ALL = [true, true, true];
const NONE = [false, false, false];

describe('a revocation', () => {
  for (const protocol of ['auto', 'tcp'] as const) {
    it(`covers the other certificates of the key on all ports, until it is undone (${protocol})`, async () => {
      await using cluster = await start(protocol);
      const { issue, access, operator } = cluster;
      const earlier = await issue('client', 'ann');
      const [named, later] = [await issue('client', 'ann', earlier), await issue('client', 'ann', earlier)];
      await operator.admin.denyCertificate(readCertificate(named.certFile), 'lost');
      for (const files of [earlier, named, later]) expect(await access(files)).to.deep.equal(NONE);
      expect(await access(await issue('client', 'ann'))).to.deep.equal(ALL);
      const { fingerprint, keyFingerprint } = readCertificate(named.certFile);
      const entries = await operator.admin.deniedCertificates();
      expect(entries).to.have.lengthOf(1);
      expect(entries[0]).to.include({ fingerprint, keyFingerprint, note: 'lost' });

      await operator.admin.readmitCertificate(readCertificate(later.certFile).fingerprint);
      expect(await operator.admin.deniedCertificates()).to.deep.equal([]);
      expect(await access(named)).to.deep.equal(ALL);
    });

    it(`by a bare fingerprint covers the key as soon as a director sees the certificate (${protocol})`, async () => {
      await using cluster = await start(protocol);
      const { issue, access, connect, operator, director } = cluster;
      const earlier = await issue('client', 'ann');
      const named = await issue('client', 'ann', earlier);
      const { fingerprint, keyFingerprint } = readCertificate(named.certFile);
      await operator.admin.denyCertificate(fingerprint);
      await errorOf(connect(named));
      await until(() => director.isDenied(keyFingerprint!));
      expect(await access(earlier)).to.deep.equal(NONE);
    });
  }

  it('by the bare fingerprint of a certificate that no node has seen survives its renewal', async () => {
    await using cluster = await start();
    const options = { dir: cluster.caDir, role: 'client', id: 'ann', days: 5 } as const;
    const files = await ensureNodeCertificate(options);
    const { fingerprint } = readCertificate(files.certFile);
    await cluster.operator.admin.denyCertificate(fingerprint);
    await ensureNodeCertificate(options);
    expect(readCertificate(files.certFile).fingerprint).not.to.equal(fingerprint);
    expect(await cluster.access(files)).to.deep.equal(NONE);
  });

  it('in the deny file covers the key', async () => {
    await using cluster = await start();
    const earlier = await cluster.issue('client', 'ann');
    const named = readCertificate((await cluster.issue('client', 'ann', earlier)).certFile);
    addToDenyList(join(cluster.directorFiles.denyFile, '..'), named);
    await until(() => cluster.director.isDenied(named.fingerprint));
    expect(await cluster.access(earlier)).to.deep.equal(NONE);
  });

  it('ends the streams and fails the stored jobs of an earlier certificate', async () => {
    await using cluster = await start();
    const { issue, connect, operator } = cluster;
    const earlier = await issue('client', 'ann');
    const client = await connect(earlier);
    await cluster.startWorker(await issue('worker', 'w1'));
    const stream = client.service(Vault).follow('', { waitForReady: true })[Symbol.asyncIterator]();
    await stream.next();
    await jobs(client).method('vault.read')('', { id: 'a', filter: 'name=w2' });
    const ended = errorOf(stream.next());
    await operator.admin.denyCertificate(readCertificate((await issue('client', 'ann', earlier)).certFile));
    expect(await ended).to.be.an('error');
    await cluster.startWorker(await issue('worker', 'w2'), { name: 'w2' });
    expect(await errorOf(jobs(operator).method('vault.read').get('a').result())).to.include({ reason: 'FORBIDDEN' });
  });

  it('keeps calls from a worker with another certificate of the key', async () => {
    await using cluster = await start();
    const { issue, operator } = cluster;
    const running = await issue('worker', 'w1');
    await cluster.startWorker(running);
    await cluster.startWorker(await issue('worker', 'w2'));
    await operator.admin.denyCertificate(readCertificate((await issue('worker', 'w1', running)).certFile));
    const vault = (await cluster.connect(await issue('client', 'ann'))).service(Vault);
    for (let round = 0; round < 10; round += 1) expect(await vault.read('')).to.equal('w2');
  });

  it('is rejected for the key of the administrator who asks, and of the only director', async () => {
    await using cluster = await start();
    const { issue, operator } = cluster;
    const own = readCertificate((await issue('client', 'operator', cluster.operatorFiles)).certFile);
    const ofDirector = readCertificate((await issue('director', 'd1', cluster.directorFiles)).certFile);
    expect((await errorOf(operator.admin.denyCertificate(own)))?.message).to.include('or its key');
    expect(await errorOf(operator.admin.denyCertificate(ofDirector))).to.be.an('error');
    expect(await operator.admin.deniedCertificates()).to.deep.equal([]);
  });

  it('is rejected for a key that two directors share', async () => {
    await using cluster = await start();
    const { issue, operator, director, directorFiles } = cluster;
    const tls = await issue('director', 'd2', directorFiles);
    await operator.admin.addDirector('d2');
    const options = { tls, listen: '127.0.0.1:0', join: formatAddress(director.address), logger: silentLogger };
    await using _second = await Director.start(options);
    const error = await errorOf(operator.admin.denyCertificate(readCertificate(tls.certFile)));
    expect(error?.message).to.include('share that key');
  });
});

describe('a worker that is cut off from the directors', () => {
  it('stops serving once another worker has newer rules, and serves again when it has them', async () => {
    await using cluster = await start();
    const { issue, operator, directorFiles } = cluster;
    const [files, ofThief] = [await issue('worker', 'w1'), await issue('client', 'thief')];
    const worker = await cluster.startWorker(files);
    const gossip = (await worker.membership())!;
    const thief = await cluster.connect(ofThief);
    const stream = thief.service(Vault).follow('', { waitForReady: true })[Symbol.asyncIterator]();
    await stream.next();
    const ended = errorOf(stream.next());
    const peer = await cluster.startWorker(await issue('worker', 'w2'));
    await until(() => gossip.member(peer.id)?.state === 'alive');

    // A worker that denies the director's certificate cannot connect to it.
    const [dir, ofDirector] = [join(files.denyFile, '..'), readCertificate(directorFiles.certFile)];
    addToDenyList(dir, ofDirector);
    await until(() => worker.notReady() !== undefined);
    await operator.admin.denyCertificate(readCertificate(ofThief.certFile));
    expect(await ended).to.include({ reason: 'DRAINING' });
    expect(worker.notReady()).to.include('worker w2 has newer access rules');
    for (let round = 0; round < 5; round += 1) expect(await operator.service(Vault).read('')).to.equal('w2');

    removeFromDenyList(dir, ofDirector);
    await until(() => worker.notReady() === undefined);
    expect(worker.isDenied(readCertificate(ofThief.certFile).fingerprint)).to.equal(true);
  });
});

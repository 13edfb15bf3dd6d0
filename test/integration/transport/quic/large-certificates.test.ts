import { X509Certificate } from 'node:crypto';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect } from 'chai';
import { LIMITS, type NodeRole, silentLogger } from '../../../../src/base/index.js';
import { ClusterClient, Director, defineService, implement, unary, Worker } from '../../../../src/index.js';
import { systemClock } from '../../../../src/system/index.js';
import type { TlsPem } from '../../../../src/transport/index.js';
import { loadTlsMaterial } from '../../../../src/transport/tls/key-material.js';
import { temporaryDirectory } from '../../../support/certs.js';
import { rejects } from '../../../support/rejects.js';
import { ca, closeEndpoints, connect, echo, endpoint, listenEcho, pemFor } from './support.js';

/** A certificate of up to 50 bytes less than `sizeBytes`. */
async function pemOfSize(role: NodeRole, id: string, sizeBytes: number): Promise<TlsPem> {
  const issue = (count: number) =>
    ca.issue({ role, id, hosts: Array.from({ length: count }, (_, index) => `host-${1_000 + index}.cluster.example`) });
  const sizeOf = ({ certPem }: { certPem: string }): number => new X509Certificate(certPem).raw.length;
  const bytesPerHost = 'host-1000.cluster.example'.length + 2;
  const count = 100 + Math.floor((sizeBytes - 8 - sizeOf(await issue(100))) / bytesPerHost);
  const issued = await issue(count);
  expect(sizeOf(issued)).to.be.within(sizeBytes - 50, sizeBytes);
  return { ca: ca.certPem, cert: issued.certPem, key: issued.keyPem };
}

const TOO_LARGE = LIMITS.quicChainBytesMax + 60;
const CAUSE = /has 78\d\d bytes with its intermediates, but QUIC allows 7800/;

describe('a large certificate', () => {
  afterEach(closeEndpoints);

  it('is rejected when it is loaded if not even TCP can carry it', async () => {
    const pem = await pemOfSize('client', 'c1', LIMITS.chainBytesMax + 60);
    const error = await loadTlsMaterial(pem, systemClock).catch((thrown) => thrown);
    expect(error.message).to.match(/has 1024\d\d bytes with its intermediates, but TLS allows 102400/);
  });

  for (const side of ['server', 'client'] as const) {
    it(`of the ${side} works over QUIC up to the limit`, async () => {
      const tls = await pemOfSize('worker', side, LIMITS.quicChainBytesMax);
      const server = await endpoint('worker', 'server', side === 'server' ? { tls } : {});
      const client = await endpoint('worker', 'client', side === 'client' ? { tls } : {});
      listenEcho(server);
      expect(await echo(await connect(client, server, { role: 'worker' }).open(), 'hello')).to.equal('hello');
    });
  }

  it('does not start a node that requires QUIC', async () => {
    const tls = await pemOfSize('director', 'd1', TOO_LARGE);
    const options = { listen: '127.0.0.1:0', tls, logger: silentLogger, transport: { protocol: 'quic' } } as const;
    await rejects(Director.start(options), CAUSE, 'CERT_INVALID');
  });

  it('does not replace the certificate of a QUIC endpoint', async () => {
    const dir = temporaryDirectory();
    const files = { caFile: join(dir, 'ca'), certFile: join(dir, 'cert'), keyFile: join(dir, 'key') };
    const write = (pem: TlsPem): void => {
      for (const part of ['ca', 'cert', 'key'] as const) writeFileSync(files[`${part}File`], pem[part]);
    };
    const errors: object[] = [];
    const logger = { ...silentLogger, error: (fields: object) => void errors.push(fields) };
    write(await pemFor('worker', 'w1'));
    const server = await endpoint('worker', 'w1', { tls: { ...files, reloadIntervalMs: 0 }, logger });
    write(await pemOfSize('worker', 'w1', TOO_LARGE));
    expect(await server.reloadTls()).to.equal(false);
    expect(JSON.stringify(errors)).to.match(CAUSE);
  });

  it('makes its node use TCP by default, to and from nodes that have QUIC', async () => {
    const Echo = defineService('echo', { protocol: unary<void, string>() });
    const services = [implement(Echo, { protocol: (_input, { protocol }) => `${protocol}` })];
    const warnings: string[] = [];
    const logger = { ...silentLogger, warn: (_fields: object, message: string) => void warnings.push(message) };
    const common = { listen: '127.0.0.1:0', logger: silentLogger, transport: { protocol: 'auto' } } as const;
    await using director = await Director.start({ ...common, tls: await pemFor('director', 'd1') });
    const address = `127.0.0.1:${director.address.port}`;
    const tls = await pemOfSize('worker', 'w1', TOO_LARGE);
    await using _worker = await Worker.start({ ...common, join: address, services, tls, logger });
    await using client = await ClusterClient.connect({
      ...common,
      directors: address,
      tls: await pemFor('client', 'c1'),
    });
    expect(await client.service(Echo).protocol(undefined, { waitForReady: true, timeoutMs: 0 })).to.equal('tcp');
    expect(warnings.join()).to.match(CAUSE);
  });
});

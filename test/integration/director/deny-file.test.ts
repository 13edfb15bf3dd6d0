import { X509Certificate } from 'node:crypto';
import { writeFileSync } from 'node:fs';
import { Agent, request } from 'node:https';
import { join } from 'node:path';
import { expect } from 'chai';
import { Director, formatAddress, silentLogger } from '../../../src/index.js';
import { type TestTls, temporaryDirectory, testTls } from '../../support/certs.js';

describe('the deny list in the file of a director', () => {
  it('also applies to the etcd client port and the HTTPS endpoint', async () => {
    const denyFile = join(temporaryDirectory(), 'denied.txt');
    const { files } = await testTls({ role: 'director', id: 'd1' });
    await using director = await Director.start({
      id: 'd1',
      listen: '127.0.0.1:0',
      http: '0.0.0.0:0',
      etcd: '127.0.0.1:0',
      logger: silentLogger,
      tls: { ...files, denyFile, reloadIntervalMs: '20ms' as never },
    });
    const urls = [`https://${formatAddress(director.etcdAddress!)}/kv/a`, `${director.dashboardUrl}metrics`];
    const [stolen, other] = [await testTls({ role: 'client', id: 'a' }), await testTls({ role: 'client', id: 'b' })];
    const isServed = ({ pem }: TestTls) => Promise.all(urls.map((url) => asks(url, pem)));
    expect(await isServed(stolen)).to.deep.equal([true, true]);

    writeFileSync(denyFile, new X509Certificate(stolen.pem.cert).fingerprint256);
    while ((await isServed(stolen)).includes(true));
    expect(await isServed(stolen)).to.deep.equal([false, false]);
    expect(await isServed(other)).to.deep.equal([true, true]);
  });
});

/** Whether a server answers the holder of a certificate. */
function asks(url: string, pem: TestTls['pem']): Promise<boolean> {
  return new Promise((resolve) => {
    const agent = new Agent({ ...pem, keepAlive: false });
    const asked = request(url, { agent }, (response) => {
      response.resume().on('end', () => resolve(response.statusCode !== 403));
    });
    asked.on('error', () => resolve(false)).end();
  });
}

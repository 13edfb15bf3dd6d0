import { execFile } from 'node:child_process';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { promisify } from 'node:util';
import { Worker } from 'node:worker_threads';
import { expect } from 'chai';
import { addonPlatform, findAddons } from '../../../../src/transport/quic/addon-files.js';
import type { QuicConnection } from '../../../../src/transport/quic/connection/connection.js';
import { closeEndpoints, connect, echo, endpoint, listenEcho, openStream, pemFor, rogueCa, write } from './support.js';

const ENGINES = JSON.stringify(new URL('../../../../src/transport/quic/engines.js', import.meta.url).href);

describe('the choice of a QUIC engine', () => {
  afterEach(closeEndpoints);

  it('is the addon if it was built, which has no long packets by default', async () => {
    const { engine, longPackets } = await endpoint('client', 'c1', { transport: { engine: 'auto' } });
    const expected = findAddons().files.length === 0 ? ['matrixai', 'bulk'] : ['addon', 'off'];
    expect([engine, longPackets]).to.deep.equal(expected);
  });

  it('can be @matrixai/quic, whose endpoint for bulk has long packets', async () => {
    const made = await endpoint('client', 'c1', { transport: { engine: 'matrixai' }, trafficClass: 'bulk' });
    expect([made.engine, made.longPackets]).to.deep.equal(['matrixai', 'all']);
  });

  it('is never @matrixai/quic in a worker thread, where that would corrupt memory', async () => {
    const code = `
      const { parentPort } = require('node:worker_threads');
      const answer = (error) => parentPort.postMessage({ code: error?.code, message: error?.message });
      import(${ENGINES}).then(({ loadEngine }) => loadEngine('matrixai')).then(answer, answer);`;
    const thread = new Worker(code, { eval: true });
    const answer = await new Promise((resolve, reject) => thread.once('message', resolve).once('error', reject));
    expect(answer).to.have.property('code', 'NATIVE_UNAVAILABLE');
    expect(answer).to.have.property('message').that.includes('worker threads').and.includes('use the addon');
  });

  it('fails with one line that names the flag under --no-addons', async () => {
    const code = `import(${ENGINES}).then((m) => m.loadEngine()).catch((e) => console.log(e.code, e.message))`;
    const { stdout } = await promisify(execFile)(process.execPath, ['--no-addons', '--eval', code]);
    expect(stdout).to.match(/^NATIVE_UNAVAILABLE no QUIC engine loads: .*without --no-addons.*\n$/);
  });

  it('finds its platform under the permission model, whose error lets a node fall back to TCP', async () => {
    const root = fileURLToPath(new URL('../../../../..', import.meta.url));
    const code = `
      import(${ENGINES}).then((m) => m.loadEngine()).catch(async ({ code }) => {
        console.log(code, (await import(new URL('addon-files.js', ${ENGINES}))).addonPlatform());
      })`;
    const { stdout } = await promisify(execFile)(process.execPath, [
      '--permission',
      `--allow-fs-read=${root}`,
      '--eval',
      code,
    ]);
    expect(stdout).to.equal(`NATIVE_UNAVAILABLE ${addonPlatform()}\n`);
  });
});

describe('a QUIC engine', () => {
  afterEach(closeEndpoints);

  it('does not trust the certificate authorities of the system', async () => {
    const directory = mkdtempSync(join(tmpdir(), 'flotilla-system-ca-'));
    const before = process.env.SSL_CERT_FILE;
    try {
      // BoringSSL takes the system's authorities from this file.
      process.env.SSL_CERT_FILE = join(directory, 'system.crt');
      writeFileSync(process.env.SSL_CERT_FILE, rogueCa.certPem);
      for (const rogueRole of ['worker', 'client']) {
        const open = async (role: 'worker' | 'client') =>
          await endpoint(role, role, {
            tls: await pemFor(role, role, role === rogueRole ? { authority: rogueCa } : {}),
          });
        const server = await open('worker');
        listenEcho(server);
        // Only the engine sends a TLS alert. The driver's own check of certificates closes with an application code.
        expect(await connect(await open('client'), server).end()).to.include({ by: 'transport', code: UNKNOWN_CA });
      }
    } finally {
      if (before === undefined) delete process.env.SSL_CERT_FILE;
      else process.env.SSL_CERT_FILE = before;
      rmSync(directory, { recursive: true });
    }
  });

  for (const call of ['recv', 'send'] as const) {
    it(`that fails in ${call} ends that connection with the cause, and no other`, async () => {
      const server = await endpoint('worker', 'w1');
      listenEcho(server);
      const client = await endpoint('client', 'c1');
      const [broken, other] = [connect(client, server), connect(client, server)];
      const connection = await broken.open();
      const fail = (): never => expect.fail('a panic of the engine');
      Object.defineProperty((connection as QuicConnection).native, call, { value: fail });
      write(openStream(connection), 'hello');
      expect((await broken.end()).message).to.match(/^internal error: .*a panic of the engine/);
      expect(await echo(await other.open(), 'still serving')).to.equal('still serving');
    });
  }
});

const UNKNOWN_CA = 0x100 + 48;

import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { inflateSync } from 'node:zlib';
import { expect } from 'chai';
import { testImage } from '../../../examples/image-service/pixels.js';
import { Images } from '../../../examples/image-service/service.js';
import { initCertificates } from '../../../src/certs/index.js';
import { ClusterClient, Director, ensureNodeCertificate, formatAddress } from '../../../src/index.js';
import { temporaryDirectory } from '../../support/certs.js';
import { Sandbox } from '../cli/flotilla.js';
import { PATIENT_CLIENT_TIMEOUTS, PATIENT_TIMEOUTS } from '../cli/timeouts.js';
import { endPrograms, Program, ROOT } from './program.js';

describe('the image service', () => {
  afterEach(endPrograms);

  it('resizes more images than it has slots, reports progress, and cancels a job', async () => {
    const folder = temporaryDirectory();
    const program = new Program('examples/image-service/main', [folder]);
    expect(await program.ended, program.output).to.deep.equal({ code: 0, signal: null });
    expect(program.stdout.match(/^256: .*$/gm)).to.deep.equal(['256: 0 %', '256: 25 %', '256: 50 %', '256: 75 %']);
    expect(program.stdout).to.include('4096: CANCELLED_BY_CALLER');
    expect(program.stderr).not.to.include('handler failed');
    for (const width of [32, 64, 96, 128, 192, 256]) {
      const png = readFileSync(join(folder, `${width}.png`));
      expect([png.readUInt32BE(16), png.readUInt32BE(20)]).to.deep.equal([width, width]);
      const rows = inflateSync(png.subarray(41, -16));
      // Red grows from left to right, and green from top to bottom.
      const [x, y] = [width / 4, (3 * width) / 4];
      const at = y * (1 + 3 * width) + 1 + 3 * x;
      expect(rows[at]).to.be.closeTo((255 * (x + 0.5)) / width, 2);
      expect(rows[at + 1]).to.be.closeTo((255 * (y + 0.5)) / width, 2);
    }
  });

  describe('at workers in their own processes', () => {
    const sandbox = new Sandbox();
    let director: Director;
    let client: ClusterClient;
    let address: string;

    before(async () => {
      const dir = join(sandbox.dir, 'certs');
      await initCertificates({ dir });
      const tls = await ensureNodeCertificate({ dir, role: 'director', id: 'd1' });
      director = await Director.start({ ...PATIENT_TIMEOUTS, listen: '127.0.0.1:0', tls });
      address = formatAddress(director.address);
      client = await ClusterClient.connect({
        ...PATIENT_CLIENT_TIMEOUTS,
        directors: address,
        tls: await ensureNodeCertificate({ dir, role: 'client', id: 'client' }),
      });
    });

    after(async () => {
      await client.close();
      await director.close();
      await sandbox.clean();
    });

    /** Returns the width of the result. */
    async function resize(onStart: () => void): Promise<number | undefined> {
      const job = { image: testImage(64), width: 256 };
      for await (const update of client.service(Images).resize(job, { timeoutMs: 150_000, waitForReady: true })) {
        if ('png' in update) return Buffer.from(update.png).readUInt32BE(16);
        if (update.percent === 0) onStart();
      }
      return undefined;
    }

    it('finishes its job after SIGTERM, and exits with 0', async () => {
      const worker = new Program('examples/image-service/worker', [address], { cwd: sandbox.dir });
      await worker.until(/is ready/);
      expect(await resize(() => worker.kill('SIGTERM'))).to.equal(256);
      expect(await worker.ended, worker.output).to.deep.equal({ code: 0, signal: null });
    });

    it('is served by flotilla worker --threads', async () => {
      const service = ['--service', join(ROOT, 'dist/examples/image-service/handlers.js'), '--threads', '1'];
      const worker = sandbox.start(['worker', '--listen', '127.0.0.1:0', '--join', address, ...service]);
      await worker.sees(/ready/);
      expect(await resize(() => undefined)).to.equal(256);
      expect((await worker.signal('SIGTERM')).code).to.equal(0);
    });
  });
});

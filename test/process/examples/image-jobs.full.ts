import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect } from 'chai';
import { encodePng, resizedRow, testImage } from '../../../examples/image-service/pixels.js';
import { Images } from '../../../examples/image-service/service.js';
import { ClusterClient, ensureNodeCertificate, silentLogger } from '../../../src/index.js';
import { jobs } from '../../../src/jobs/index.js';
import { Directors } from '../cli/directors.js';
import { Sandbox, until } from '../cli/flotilla.js';
import { PRODUCTION_TIMEOUTS } from '../cli/timeouts.js';
import { endPrograms, Program } from './program.js';

const IDS = ['d1', 'd2', 'd3'];
const dist = (path: string): string => new URL(`../../../${path}.js`, import.meta.url).href;
const UPLOADS = `
  import { isMainThread } from 'node:worker_threads';
  import { defineService, implement, unary } from '${dist('src/index')}';
  import { jobs } from '${dist('src/jobs/index')}';
  export { images } from '${dist('examples/image-service/handlers')}';
  export const uploads = implement(defineService('uploads', { add: unary() }), {
    async add(input, { client }) {
      const { id } = await jobs(client).method('images.resize')(input, { priority: 'high' });
      return { id, isMainThread };
    },
  });
`;

describe('the durable jobs of the image service', () => {
  const image = testImage(128, 8);
  const expected = (width: number) =>
    encodePng(
      width,
      Array.from({ length: Math.ceil(width / 16) }, (_, y) => resizedRow(image, width, Math.ceil(width / 16), y)),
    );
  let directors: Directors;
  let address: string;

  const example = (name: string, ...args: string[]) =>
    new Program(`examples/image-service/${name}`, args, { cwd: directors.sandbox.dir });
  const start = (ids: readonly string[]) => Promise.all(ids.map((id) => directors.start(id, ...directors.peers())));

  async function batch(action: string): Promise<void> {
    const program = example('batch', action, address);
    expect((await program.ended).code, program.output).to.equal(0);
  }

  async function connect(to: string, id = 'client'): Promise<ClusterClient> {
    const tls = await ensureNodeCertificate({
      dir: join(directors.sandbox.dir, 'certs'),
      role: 'client',
      id,
    });
    return await ClusterClient.connect({ directors: to, tls, logger: silentLogger });
  }

  async function submitTo(ids: readonly string[], sandbox = new Sandbox()): Promise<void> {
    directors = await Directors.prepare(ids, sandbox);
    address = ids.map((id) => directors.address(id)).join(',');
    await start(ids);
    await batch('submit');
  }

  afterEach(async () => {
    endPrograms();
    await directors.close();
    await directors.sandbox.clean();
  });

  it('survive their submitter, and SIGKILL of all workers and directors', async () => {
    await submitTo(IDS, new Sandbox(PRODUCTION_TIMEOUTS));
    await using client = await connect(address);
    const counts = async () => (await jobs(client).queues())[0]!.counts;
    const worker = example('worker', address);
    await jobs(client).service(Images).resize.get('width-5').result();
    // Paused, so that what is running at the check is still running at the kill.
    await until(async () => {
      worker.kill('SIGSTOP');
      if ((await counts()).running > 0) return true;
      worker.kill('SIGCONT');
      return false;
    });
    worker.kill('SIGKILL');
    await Promise.all([worker.ended, ...IDS.map((id) => directors.kill(id))]);

    await start(IDS);
    expect((await counts()).succeeded).to.be.within(1, 199);
    example('worker', address);
    await batch('collect');
    for (let width = 1; width <= 200; width += 1) {
      const png = readFileSync(join(directors.sandbox.dir, `thumbnails/${width}.png`));
      expect(png.equals(expected(width)), `width ${width}`).to.equal(true);
    }
  });

  it('run in a cluster restored from a backup, where a handler in a thread submits another', async () => {
    await submitTo(['d1']);
    await directors.output(['backup', 'jobs.backup']);
    await directors.close();
    const { sandbox } = directors;
    directors = await Directors.prepare(['d4'], sandbox);
    await directors.output(['restore', 'jobs.backup', '--data', directors.data('d4')]);
    await directors.start('d4', ...directors.peers());
    await using client = await connect(directors.address('d4'));
    const { resize } = jobs(client).service(Images);
    expect(await resize.list({ state: 'waiting', limit: 1_000 })).to.have.length(200);

    await directors.output(['access', 'grant', 'worker:*', 'call:images.resize']);
    const service = sandbox.file('uploads.mjs', UPLOADS);
    const flags = ['--listen', '127.0.0.1:0', '--join', directors.address('d4'), '--threads', '1'];
    const worker = new Program('src/cli/main', ['worker', ...flags, '--service', service], { cwd: sandbox.dir });
    await worker.until(/flotilla: ready/);
    const upload = await jobs(client).method('uploads.add')({ image, width: 9 });
    const { id, isMainThread } = (await upload.result()) as { id: string; isMainThread: boolean };
    expect(isMainThread).to.equal(false);
    await using operator = await connect(directors.address('d4'), 'operator');
    for (const job of [resize.get('width-9'), jobs(operator).service(Images).resize.get(id)]) {
      const result = await job.result();
      expect('png' in result && expected(9).equals(result.png), job.id).to.equal(true);
    }
  });
});

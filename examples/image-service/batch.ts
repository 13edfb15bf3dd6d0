/**
 * Resizes a banner to 200 sizes as durable jobs. `submit` exits when they are stored; `collect` waits for them and writes them
 * to the folder `thumbnails`. In between, all workers and directors may be killed, if the directors have a data directory.
 *
 * Usage: `node dist/examples/image-service/batch.js submit|collect [HOST:PORT of a director]`
 */
import { mkdir, writeFile } from 'node:fs/promises';
import { ClusterClient, ensureNodeCertificate } from 'flotilla-rpc';
import { jobs } from 'flotilla-rpc/jobs';
import { testImage } from './pixels.js';
import { Images } from './service.js';

const [action, directors = '127.0.0.1:7401'] = process.argv.slice(2);
if (action !== 'submit' && action !== 'collect') {
  console.error('usage: batch.js submit|collect [HOST:PORT]');
  process.exit(2);
}

const tls = await ensureNodeCertificate({ dir: 'certs', role: 'client', id: 'client' });
await using client = await ClusterClient.connect({ directors, tls });
const { resize } = jobs(client).service(Images);
const widths = Array.from({ length: 200 }, (_, at) => at + 1);

if (action === 'submit') {
  // Inputs are stored in the directors' memory, so a real service would pass the URL of a large image.
  const image = testImage(128, 8);
  // With ids, running this twice submits nothing twice.
  await resize.all(
    widths.map((width) => ({ id: `width-${width}`, input: { image, width } })),
    { leaseMs: '10s' },
  );
  console.log(`submitted ${widths.length} jobs`);
} else {
  await mkdir('thumbnails', { recursive: true });
  for (const width of widths) {
    const result = await resize.get(`width-${width}`).result();
    if ('png' in result) await writeFile(`thumbnails/${width}.png`, result.png);
  }
  console.log(`collected ${widths.length} images`);
}

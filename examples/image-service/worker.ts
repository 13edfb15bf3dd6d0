/**
 * A worker of the image service as its own program. Start as many as you like.
 *
 * Usage: `node dist/examples/image-service/worker.js [HOST:PORT of a director]`
 */
import { ensureNodeCertificate, inThreads, Worker } from 'flotilla-rpc';
import { Images } from './service.js';

// ANCHOR: worker
const worker = await Worker.start({
  id: 'images-*',
  join: process.argv[2] ?? '127.0.0.1:7401',
  tls: await ensureNodeCertificate({ dir: 'certs', role: 'worker', id: 'images' }),
  services: [inThreads(Images, new URL('./handlers.js', import.meta.url), { threads: 2 })],
  drainOnSignal: { timeoutMs: 120_000 },
});
// ANCHOR_END: worker
console.log(`worker ${worker.id} is ready`);

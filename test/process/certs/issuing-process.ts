/** Issues certificates into the folder given as its argument, as soon as its parent sends a message. */
import { ensureNodeCertificate, initCertificates } from '../../../src/certs/index.js';

process.once('message', async () => {
  const dir = process.argv[2]!;
  await initCertificates({ dir, directors: 1, workers: 1, clients: 0 });
  await ensureNodeCertificate({ dir, role: 'worker', id: 'w9' });
  process.disconnect?.();
});
process.send?.('ready');

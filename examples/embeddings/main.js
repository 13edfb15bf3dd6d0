/** Serves text embeddings over HTTP until Ctrl-C. Usage: `node main.js [PORT]` */
import { createServer } from 'node:http';
import { Cluster, inProcesses } from 'flotilla-rpc';
import { createGateway, toNodeListener } from 'flotilla-rpc/http';
import { Embeddings } from './service.js';

// One process is enough, because ONNX Runtime uses all cores.
const model = inProcesses(Embeddings, new URL('./handlers.js', import.meta.url), { processes: 1 });
const cluster = await Cluster.local({ workers: 1, services: [model] });

// The user is the call's fairness key, so one tenant's backlog does not delay the other.
const tenantsByToken = new Map([
  ['Bearer token-a', 'tenant-a'],
  ['Bearer token-b', 'tenant-b'],
]);
const gateway = createGateway(await cluster.client(), {
  services: [Embeddings],
  authenticate: (request) => tenantsByToken.get(request.headers.get('authorization')),
});
const server = createServer(toNodeListener(gateway)).listen(Number(process.argv[2] ?? 8080), '127.0.0.1', () => {
  const url = `http://127.0.0.1:${server.address().port}/embeddings/embed`;
  console.log(`curl ${url} -H 'authorization: Bearer token-a' --json '"A cat sits on the mat."'`);
});

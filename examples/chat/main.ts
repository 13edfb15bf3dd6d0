/**
 * A chat with rooms that runs until Ctrl-C. Worker processes that exit are replaced, so try `kill` and `kill -9` while
 * you chat.
 *
 * Usage: `node dist/examples/chat/main.js [PORT]`
 */
import { fork } from 'node:child_process';
import { once } from 'node:events';
import { readFileSync } from 'node:fs';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { fileURLToPath } from 'node:url';
import { build } from 'esbuild';
import { Cluster } from 'flotilla-rpc';
import { createGateway, toNodeListener } from 'flotilla-rpc/http';
import { Room } from './room.js';

const pathOf = (file: string): string => fileURLToPath(new URL(file, import.meta.url));
const cluster = await Cluster.local({ workers: 0, services: [] });
const client = await cluster.client();
// `Cluster.local`, like `flotilla up`, grants these permissions automatically only for workers that it starts.
await client.admin.setAccess('worker:*', ['read:flotilla/*', 'write:flotilla/*', 'watch:flotilla/*', 'call:room.*']);

let workerCount = 0;
async function startWorker(): Promise<void> {
  const id = `w${++workerCount}`;
  const options = { id, join: cluster.addresses, tls: await cluster.tls('worker', id) };
  const child = fork(pathOf('worker.js')).once('exit', () => setTimeout(startWorker, 500));
  child.send(options);
}
await Promise.all([startWorker(), startWorker()]);

const { post, follow } = Room.methods;
const gateway = createGateway(client, {
  services: [{ name: Room.name, methods: { post, follow } }], // Browsers may not prune.
  prefix: '/rpc',
  // This trusts any name. A real application checks a session cookie or a token here.
  authenticate: ({ headers }) => /^[\w-]{1,20}$/.exec(headers.get('x-name') ?? '')?.[0],
});

const html = readFileSync(pathOf('../../../examples/chat/index.html'));
const script = await build({
  entryPoints: [pathOf('page.js')],
  bundle: true,
  format: 'esm',
  write: false,
  tsconfigRaw: {},
});
const rpc = toNodeListener(gateway);
const server = createServer((request, response) => {
  if (request.url?.startsWith('/rpc/')) rpc(request, response);
  else if (request.url !== '/page.js') response.setHeader('content-type', 'text/html').end(html);
  else response.setHeader('content-type', 'text/javascript').end(script.outputFiles[0]?.text);
});
await once(server.listen(Number(process.argv[2] ?? 8080), '127.0.0.1'), 'listening');
console.log(`open http://127.0.0.1:${(server.address() as AddressInfo).port}/`);

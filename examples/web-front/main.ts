/**
 * A web server in front of a running cluster, with uploads, downloads and WebSocket sessions.
 *
 * Usage: `npx flotilla up --service dist/examples/web-front/handlers.js`, then `node dist/examples/web-front/main.js [PORT]`
 */
import { once } from 'node:events';
import type { AddressInfo } from 'node:net';
import { createFront } from './server.js';

const server = createFront().listen(Number(process.argv[2] ?? 3000), '127.0.0.1');
await once(server, 'listening');
const address = `127.0.0.1:${(server.address() as AddressInfo).port}`;
console.log(`upload:   curl http://${address} --data-binary @README.md`);
console.log(`download: curl 'http://${address}?id=ID'`);
console.log(`session:  ws://${address}`);

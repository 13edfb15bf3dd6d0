import { once } from 'node:events';
import type { AddressInfo } from 'node:net';
import { createServer } from 'node:tls';
import type { BenchServer, TlsMaterial } from '../types.js';
import { exchangeFrames } from './frames.js';

/** Starts a minimal RPC server over node:tls. It shows the least that a call costs in Node.js. */
export async function start(tls: TlsMaterial): Promise<BenchServer> {
  const server = createServer({ ...tls, requestCert: true }, (socket) => {
    const send = exchangeFrames(socket, ([id, , payload]) => send([id, null, payload]));
    socket.on('error', () => {}); // The client has exited.
  });
  await once(server.listen(0, '127.0.0.1'), 'listening');
  return { port: (server.address() as AddressInfo).port };
}

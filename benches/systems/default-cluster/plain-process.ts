/** Entry point of a plain Node.js peer: an HTTP/2 server with mutual TLS, and an open connection to itself. */
import { once } from 'node:events';
import { connect, createSecureServer } from 'node:http2';
import type { AddressInfo } from 'node:net';
import { serveRequests } from '../../harness/child.js';
import type { TlsMaterial } from '../types.js';
import { ownActivity } from './activity.js';

serveRequests({
  start: async (tls: TlsMaterial) => {
    const server = createSecureServer({ ...tls, requestCert: true }).listen(0, '127.0.0.1');
    await once(server, 'listening');
    const { port } = server.address() as AddressInfo;
    await once(connect(`https://127.0.0.1:${port}`, { ...tls, servername: 'localhost' }), 'remoteSettings');
  },
  activity: ownActivity,
});

import { once } from 'node:events';
import type { AddressInfo } from 'node:net';
import { connect, createServer } from 'node:tls';
import { serverNameOf } from '../../../src/base/index.js';
import type { TlsMaterial } from '../types.js';
import type { Carrier } from './carrier.js';

/** The only pipe is a TLS connection over TCP. */
export function tcpCarrier(tls: TlsMaterial): Carrier {
  return {
    hasManyPipes: false,
    listen: async (port, onPipe) => {
      const server = createServer({ ...tls, requestCert: true }, (socket) => onPipe(socket.setNoDelay()));
      await once(server.listen(port, '127.0.0.1'), 'listening');
      return { port: (server.address() as AddressInfo).port, close: () => server.close() };
    },
    dial: ({ address, role }) => {
      const socket = connect({ ...tls, ...address, servername: serverNameOf(role) }).setNoDelay();
      return { openPipe: () => socket, close: () => socket.destroy() };
    },
  };
}

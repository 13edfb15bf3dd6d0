import { once } from 'node:events';
import http2 from 'node:http2';
import type { AddressInfo } from 'node:net';
import { serverNameOf } from '../../../src/base/index.js';
import { SESSION_WINDOW_BYTES, STREAM_WINDOW_BYTES } from '../http2/settings.js';
import type { TlsMaterial } from '../types.js';
import type { Carrier } from './carrier.js';

/** Each pipe is a stream of node:http2. */
export function http2Carrier(tls: TlsMaterial): Carrier {
  const settings = { initialWindowSize: STREAM_WINDOW_BYTES, enablePush: false };
  return {
    hasManyPipes: true,
    listen: async (port, onPipe) => {
      const server = http2.createSecureServer({ ...tls, requestCert: true, settings });
      server.on('session', widen);
      server.on('stream', (stream) => {
        stream.respond({ ':status': 200 });
        onPipe(stream);
      });
      await once(server.listen(port, '127.0.0.1'), 'listening');
      return { port: (server.address() as AddressInfo).port, close: () => server.close() };
    },
    dial: ({ address: { host, port }, role }) => {
      const session = http2.connect(`https://${host}:${port}`, { ...tls, servername: serverNameOf(role), settings });
      session.on('error', () => undefined); // Its streams fail too.
      widen(session);
      return { openPipe: () => session.request({ ':method': 'POST', ':path': '/' }), close: () => session.destroy() };
    },
  };
}

function widen(session: http2.Http2Session): void {
  session.once('connect', () => session.destroyed || session.setLocalWindowSize(SESSION_WINDOW_BYTES));
}

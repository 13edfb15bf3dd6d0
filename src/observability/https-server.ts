import { constants } from 'node:crypto';
import type { RequestListener, Server, ServerOptions } from 'node:http';
import type { Socket } from 'node:net';
import type { Logger } from '../base/index.js';
import { loadWithRealTimers, systemClock } from '../system/index.js';
import { TlsPort } from '../tls-port/index.js';
import { loadTlsMaterial, type TlsOptions } from '../transport/index.js';
import { socketOf } from './http-access.js';

const { createServer } = loadWithRealTimers<typeof import('node:https')>('node:https');

/** Creates a server that serves clients for as long as the node's CAs vouch for their certificates. */
export async function createHttpsServer(
  options: ServerOptions,
  tls: TlsOptions,
  logger: Logger,
  onRequest: RequestListener,
): Promise<Server> {
  const load = async (previous?: { readonly material: Awaited<ReturnType<typeof loadTlsMaterial>> }) => {
    const material = await loadTlsMaterial(tls, systemClock, previous?.material);
    const { ca, cert, key, authorities } = material;
    return { material, context: { ca, cert, key, ...SECURITY }, authorities: { cluster: authorities, users: [] } };
  };
  const credentials = await load();
  const retired = new WeakSet<Socket>();
  const closing = new WeakSet<Socket>();
  const server = createServer({ ...options, ...VERIFY, ...credentials.context }, (request, response) => {
    const socket = socketOf(request);
    // A request behind the last response must not run, because it gets no answer.
    if (closing.has(socket)) return;
    if (retired.has(socket)) {
      closing.add(socket);
      response.shouldKeepAlive = false;
    }
    onRequest(request, response);
  });
  const onUnusable = (error: unknown): void =>
    logger.warn({ error }, 'the HTTP endpoint cannot use the changed certificate files');
  server.once('listening', () => {
    const port = new TlsPort(server, credentials, { tls, clock: systemClock, load, onUnusable });
    server.on('close', () => port.close());
    server.on('secureConnection', (socket) =>
      port.watch(socket, 'cluster', {
        retire: () => retired.add(socket),
        distrust: (cause) => logger.warn({ from: socket.remoteAddress, cause }, 'disconnecting an HTTP client'),
        endGrace: () => socket.destroy(),
      }),
    );
  });
  return server;
}

const VERIFY = { requestCert: true, rejectUnauthorized: true, handshakeTimeout: 5_000 };
/** No session is resumed, because it would come without its chain. */
const SECURITY = { minVersion: 'TLSv1.3', secureOptions: constants.SSL_OP_NO_TICKET } as const;

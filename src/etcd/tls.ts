import type { Socket } from 'node:net';
import { createServer, type Server, type TLSSocket } from 'node:tls';
import type { Clock, Logger, PeerIdentity, Timer } from '../base/index.js';
import { loadTlsMaterial, readPeerCertificate, type TlsOptions } from '../transport/index.js';

/** What a TLS connection speaks, and whose certificate the client has. */
export type AcceptTls = (socket: TLSSocket, protocol: 'http2' | 'http1', client: PeerIdentity) => void;

/** Sockets in the handshake by the address of the client, with what to call when the client is known. */
type Handshakes = Map<string, () => void>;
type Load = () => ReturnType<typeof loadTlsMaterial>;

/**
 * Makes TLS connections with the node's certificate, out of sockets that something else has accepted. Clients need a
 * certificate of the same authority. Changed certificate files are used within a minute.
 */
export class TlsAcceptor {
  private readonly server: Server;
  /** Reads the files again, and rejects a renewal that is worse than the certificate in use. */
  private readonly load: Load;
  private readonly clock: Clock;
  private readonly logger: Logger;
  private timer: Timer;

  private readonly handshakes: Handshakes;

  private constructor(server: Server, handshakes: Handshakes, load: Load, clock: Clock, logger: Logger) {
    this.server = server;
    this.handshakes = handshakes;
    this.load = load;
    this.clock = clock;
    this.logger = logger;
    this.timer = this.arm();
  }

  /** @throws FlotillaError `CERT_MISSING`, `CERT_INVALID` */
  static async create(options: TlsOptions, clock: Clock, logger: Logger, accept: AcceptTls): Promise<TlsAcceptor> {
    let material = await loadTlsMaterial(options, clock);
    const load: Load = async () => {
      material = await loadTlsMaterial(options, clock, material);
      return material;
    };
    const { ca, cert, key } = material;
    const handshakes: Handshakes = new Map();
    const verify = { requestCert: true, rejectUnauthorized: true, minVersion: 'TLSv1.3' } as const;
    const server = createServer({ ca, cert, key, ...verify, ...PROTOCOLS }, (socket) => {
      handshakes.get(addressOf(socket))?.();
      socket.on('error', () => socket.destroy());
      const facts = readPeerCertificate(socket.getPeerCertificate().raw);
      if (typeof facts === 'string') socket.destroy();
      else accept(socket, socket.alpnProtocol === 'h2' ? 'http2' : 'http1', facts.identity);
    });
    server.on('tlsClientError', (error, socket) => {
      logger.debug({ error: error.message }, 'a client of etcd had no valid certificate');
      socket.destroy();
    });
    return new TlsAcceptor(server, handshakes, load, clock, logger);
  }

  /** Begins the handshake on a socket of which nothing was read. Calls `onKnown` when the client has proved who it is. */
  accept(socket: Socket, onKnown: () => void): void {
    const address = addressOf(socket);
    this.handshakes.set(address, onKnown);
    socket.once('close', () => this.handshakes.delete(address));
    this.server.emit('connection', socket);
  }

  close(): void {
    this.timer.cancel();
  }

  private arm(): Timer {
    return this.clock.setTimer(RELOAD_MS, () => void this.reload(), { unref: true });
  }

  private async reload(): Promise<void> {
    this.timer = this.arm();
    try {
      const { ca, cert, key } = await this.load();
      this.server.setSecureContext({ ca, cert, key, minVersion: 'TLSv1.3' });
    } catch (error) {
      this.logger.warn({ error }, 'the etcd gateway cannot use the changed certificate files');
    }
  }
}

function addressOf({ remoteAddress, remotePort }: Socket): string {
  return `${remoteAddress} ${remotePort}`;
}

const RELOAD_MS = 60_000;
/** Clients of gRPC know HTTP/2 only. Those that know both want the JSON form or single keys. */
const PROTOCOLS = { ALPNProtocols: ['http/1.1', 'h2'], handshakeTimeout: 10_000 };

import { constants, X509Certificate } from 'node:crypto';
import type { Socket } from 'node:net';
import { createServer, type DetailedPeerCertificate, type Server, type TLSSocket } from 'node:tls';
import { etcdUserId } from '../access/index.js';
import { type Clock, FlotillaError, type Logger, type PeerIdentity, type SocketAddress } from '../base/index.js';
import { chainProblem, PEM_ADVICE, parseCredentials, readFingerprints } from '../certs/index.js';
import { certificateDateMs, readText } from '../system/index.js';
import { type AuthorityKind, type PortConnection, type PortCredentials, TlsPort } from '../tls-port/index.js';
import { chainOf, loadTlsMaterial, readPeerCertificate, type TlsOptions } from '../transport/index.js';
import { ANONYMOUS } from './auth/callers.js';
import { type RejectionLog, remoteOf } from './rejections.js';

/** TLS on the port for etcd clients, where it differs from that between nodes. */
export interface EtcdTlsOptions {
  /** The certificate that the director presents, for clients that trust another CA, and its key. Default: the node's. */
  readonly certFile?: string | undefined;
  readonly keyFile?: string | undefined;
  /**
   * Additional CAs for client certificates. The common name of such a certificate is its etcd user, and it never gives the
   * identity of a node. Default: none.
   */
  readonly clientCaFile?: string | undefined;
  /** Whether clients may use TLS without a certificate. They are `client:etcd` unless they log in. Default false. */
  readonly allowsAnonymous?: boolean | undefined;
}

export interface TlsAcceptorOptions {
  /** The credentials of the node. */
  readonly tls: TlsOptions;
  readonly etcdTls?: EtcdTlsOptions | undefined;
  readonly clock: Clock;
  readonly logger: Logger;
  readonly rejections: Pick<RejectionLog, 'add'>;
  /** Receives each connection, with its protocol and the identity of its client. Returns `undefined` if it rejects it. */
  readonly accept: (socket: TLSSocket, protocol: 'http2' | 'http1', client: PeerIdentity) => PortConnection | undefined;
}

type TlsFiles = ReturnType<typeof parseCredentials>;

interface EtcdCredentials extends PortCredentials {
  readonly node: Awaited<ReturnType<typeof loadTlsMaterial>>;
  /** With the authorities of `clientCaFile`. */
  readonly forUsers: TlsFiles | undefined;
}

/** Terminates TLS on sockets that the listener has accepted. Changed certificate files are used within seconds. */
export class TlsAcceptor {
  private readonly options: TlsAcceptorOptions;
  private readonly server: Server;
  /** Callbacks for completed handshakes, by remote address. */
  private readonly handshakes = new Map<string, () => void>();
  private readonly port: TlsPort<EtcdCredentials>;
  /** By the TCP socket, because a TLS socket that has failed no longer has its address. */
  private readonly remotes = new WeakMap<object, SocketAddress>();

  private constructor(options: TlsAcceptorOptions, credentials: EtcdCredentials) {
    this.options = options;
    // Node.js would silently drop a client with an untrusted certificate. `identify` rejects it, and names the cause.
    const verify = { requestCert: true, rejectUnauthorized: false };
    this.server = createServer({ ...credentials.context, ...verify, ...PROTOCOLS }, (socket) => this.onSecure(socket));
    this.server.on('tlsClientError', (error: Error & { readonly reason?: string }, socket) => {
      const remote = this.remotes.get((socket as { _parent?: object })._parent ?? socket) ?? remoteOf(socket);
      options.rejections.add(remote, `the TLS handshake failed: ${error.reason ?? error.message}`);
      socket.destroy();
    });
    const { tls, etcdTls, clock, logger } = options;
    this.port = new TlsPort(this.server, credentials, {
      tls,
      otherFiles: [etcdTls?.clientCaFile, etcdTls?.certFile, etcdTls?.keyFile],
      clock,
      load: (previous) => loadCredentials(options, previous),
      onUnusable: (error) => logger.warn({ error }, 'the etcd gateway cannot use the changed certificate files'),
    });
  }

  /** @throws FlotillaError `CERT_MISSING`, `CERT_INVALID`, `FILE_UNUSABLE` */
  static async create(options: TlsAcceptorOptions): Promise<TlsAcceptor> {
    return new TlsAcceptor(options, await loadCredentials(options, undefined));
  }

  /** Begins the handshake on an unread socket. Calls `onKnown` when the client is accepted. */
  accept(socket: Socket, onKnown: () => void): void {
    const address = addressOf(socket);
    this.handshakes.set(address, onKnown);
    this.remotes.set(socket, remoteOf(socket));
    socket.once('close', () => this.handshakes.delete(address));
    this.server.emit('connection', socket);
  }

  close(): void {
    this.port.close();
  }

  private onSecure(socket: TLSSocket): void {
    socket.on('error', () => socket.destroy());
    const client = this.identify(socket);
    if (typeof client === 'string') {
      this.options.rejections.add(remoteOf(socket), client);
      socket.destroy();
      return;
    }
    this.handshakes.get(addressOf(socket))?.();
    const connection = this.options.accept(socket, socket.alpnProtocol === 'h2' ? 'http2' : 'http1', client.identity);
    if (connection !== undefined && client.issuer !== undefined) this.port.watch(socket, client.issuer, connection);
  }

  /** Returns the identity of the client and the kind of CA that vouches for it, or why it is rejected. */
  private identify(socket: TLSSocket): { readonly identity: PeerIdentity; readonly issuer?: AuthorityKind } | string {
    const { node, forUsers } = this.port.credentials;
    const peer = socket.getPeerCertificate(forUsers !== undefined) as DetailedPeerCertificate | null;
    if (peer?.raw === undefined) {
      return this.options.etcdTls?.allowsAnonymous === true ? { identity: ANONYMOUS } : NO_CERTIFICATE;
    }
    const name = commonName(peer.subject);
    const which = `its certificate (CN=${name.slice(0, NAME_CHARS)}, issued by CN=${commonName(peer.issuer).slice(0, NAME_CHARS)})`;
    if (!socket.authorized) {
      const code = String(socket.authorizationError);
      return `${which} is not trusted: ${code}${/ISSUER|SELF_SIGNED|LEAF/.test(code) ? `; ${NAME_AUTHORITY}` : ''}`;
    }
    const facts = readPeerCertificate(peer.raw);
    if (forUsers === undefined) {
      return typeof facts === 'string'
        ? `${which} has no flotilla:// name; ${NAME_AUTHORITY}`
        : { identity: facts.identity, issuer: 'cluster' };
    }
    // The handshake has checked the chain against all authorities together. Only the cluster's can vouch for a node.
    const [, ...issuers] = chainOf(peer);
    const chain: TlsFiles['chain'] = [
      new X509Certificate(peer.raw),
      ...issuers.map(({ raw }) => new X509Certificate(raw)),
    ];
    const wallMs = certificateDateMs(this.options.clock);
    const isSignedBy = (authorities: readonly X509Certificate[]): boolean =>
      chainProblem({ ...forUsers, chain, authorities }, wallMs) === undefined;
    if (typeof facts !== 'string' && isSignedBy(node.authorities))
      return { identity: facts.identity, issuer: 'cluster' };
    if (!isSignedBy(forUsers.authorities))
      return `${which} has no flotilla:// name, and is not from ${forUsers.names.ca}`;
    // This CA must not claim that a certificate of the cluster has the key of one that is revoked.
    const { fingerprint, keyFingerprint } = readFingerprints(chain[0]);
    const id = name === '' ? ANONYMOUS.id : etcdUserId(name);
    return {
      identity: { role: 'client', id, notAfterMs: Date.parse(peer.valid_to), fingerprint, keyFingerprint },
      issuer: 'users',
    };
  }
}

/** @param previous the credentials in use, against which a renewed node certificate is checked */
async function loadCredentials(
  { tls, etcdTls = {}, clock }: TlsAcceptorOptions,
  previous: EtcdCredentials | undefined,
): Promise<EtcdCredentials> {
  const node = await loadTlsMaterial(tls, clock, previous?.node);
  const { certFile, keyFile, clientCaFile } = etcdTls;
  const [ca, cert = node.cert, key = node.key] = await Promise.all(
    [clientCaFile, certFile, keyFile].map((file) => (file === undefined ? undefined : readText(file, PEM_ADVICE))),
  );
  const names = {
    ca: clientCaFile ?? node.names.ca,
    cert: certFile ?? node.names.cert,
    key: keyFile ?? node.names.key,
  };
  const own = (ca ?? certFile) === undefined ? undefined : parseCredentials({ ca: ca ?? node.ca, cert, key }, names);
  if (own !== undefined && Date.parse(own.chain[0].validTo) < certificateDateMs(clock)) {
    throw new FlotillaError('CERT_INVALID', `${names.cert} expired at ${own.chain[0].validTo}; issue it again`);
  }
  const forUsers = ca === undefined ? undefined : own;
  const context = {
    ca: node.ca + (forUsers?.authorities.join('') ?? ''),
    cert: own?.chain.join('') ?? node.cert,
    key: own?.key.export({ type: 'pkcs8', format: 'pem' }) ?? node.key,
    ...SECURITY,
  };
  return { node, context, forUsers, authorities: { cluster: node.authorities, users: forUsers?.authorities ?? [] } };
}

/** If there are several, etcd uses the last. */
function commonName(name: { readonly CN?: string | readonly string[] | undefined } | undefined): string {
  return [name?.CN ?? []].flat().at(-1) ?? '';
}

function addressOf({ remoteAddress, remotePort }: Socket): string {
  return `${remoteAddress} ${remotePort}`;
}

const NAME_CHARS = 64;
const PROTOCOLS = { ALPNProtocols: ['h2', 'http/1.1'], handshakeTimeout: 10_000 };
/** TLS 1.2 only with the ciphers that HTTP/2 allows. No session is resumed, because it would come without its chain. */
const SECURITY = {
  minVersion: 'TLSv1.2',
  ciphers: 'TLS_AES_256_GCM_SHA384:TLS_CHACHA20_POLY1305_SHA256:TLS_AES_128_GCM_SHA256:ECDHE+AESGCM:ECDHE+CHACHA20',
  secureOptions: constants.SSL_OP_NO_TICKET | constants.SSL_OP_NO_RENEGOTIATION,
} as const;
const NO_CERTIFICATE = 'it has sent no certificate; --etcd-anonymous-tls allows that';
const NAME_AUTHORITY = 'to accept it as an etcd user, name its authority in --etcd-client-ca-file';

import http2, { type Http2Stream } from 'node:http2';
import tls from 'node:tls';
import { CLOSE_CODES, type PeerIdentity, SLOW_TCP_PEER, type SocketAddress } from '../../base/index.js';
import { certificateDateMs } from '../../system/index.js';
import { type CloseReason, certificateRejected, closedLocally } from '../close-reasons.js';
import type { ConnectTarget } from '../endpoint.js';
import { tcpRoute } from '../tcp-route.js';
import { chainOf } from '../tls/certificate-chain.js';
import { reasonToDisconnect } from '../tls/peer-certificate.js';
import type { TcpContext } from './context.js';
import { ignoreError, TcpLink } from './link.js';
import { whyUnauthorized } from './tls-context.js';
import { ALPN, GREETING_PATH, type Greeting, greetingHeaders, readGreeting, sessionOptions } from './wire.js';

/** The handshake of an outbound link: TCP, TLS, verification of the server, and the greetings. */
export class OutboundHandshake {
  readonly link: TcpLink;
  /** When the current step began. Each of the three has the whole handshake timeout. */
  stepStartedMs: number;
  /** Whether the peer's kernel has accepted the connection. */
  isAnswered = false;
  /** Whether the server's ticket is stored for later handshakes. */
  savesSession = true;
  private readonly context: TcpContext;
  private readonly target: ConnectTarget;
  private readonly handler: HandshakeHandler;
  private readonly sessionOwner: string;
  /** The certificates that a rejected server has sent. */
  private rejectedChain: readonly Buffer[] = [];

  /**
   * @param to the address of `target`, or the IP address at which an earlier link reached it
   * @param purpose its `token` identifies the connection that the link joins, and is `undefined` for its first link
   * @throws if the address is malformed
   */
  constructor(
    context: TcpContext,
    target: ConnectTarget,
    to: SocketAddress,
    purpose: LinkPurpose,
    handler: HandshakeHandler,
  ) {
    this.context = context;
    this.target = target;
    this.handler = handler;
    this.sessionOwner = context.tls.sessionOwner;
    this.stepStartedMs = context.clock.nowMs();
    const { socket, storedChain } = connect(context, target, to);
    this.link = new TcpLink(context, socket, true, (reason) => this.onFailed(reason));
    socket.once('connect', () => {
      this.isAnswered = true;
      this.stepStartedMs = context.clock.nowMs();
    });
    socket.once('secureConnect', () => {
      if (this.link.isEnded) return;
      this.stepStartedMs = context.clock.nowMs();
      try {
        if (socket.authorized) this.greet(socket.isSessionReused() ? storedChain : serverChainOf(socket), purpose);
        else this.rejectServer();
      } catch (error) {
        this.link.close(closedLocally('transport', CLOSE_CODES.INTERNAL, `internal error: ${String(error)}`, false));
      }
    });
  }

  /** Describes the likely reason why the handshake has not completed after `waitedMs`. */
  whyNotOpen(waitedMs: number): string {
    const late = `no connection within ${waitedMs} ms`;
    if (this.isAnswered) return `${late}: ${SLOW_TCP_PEER}`;
    return `no answer: ${late}; check the address, that the node is running, and that TCP is not blocked`;
  }

  private rejectServer(): void {
    const { socket } = this.link;
    // Node.js completes a chain from the CA file, and follows two CAs that have signed each other forever.
    const mayLoop = this.context.tls.trust.authorities.filter((ca) => !ca.checkIssued(ca)).length > 1;
    this.rejectedChain = serverChainOf(socket, !mayLoop);
    socket.destroy();
  }

  private greet(chain: readonly Buffer[], purpose: LinkPurpose): void {
    const { context, link, target } = this;
    const { tls: credentials, options, address } = context;
    if (link.socket.alpnProtocol !== ALPN) {
      link.close(closedLocally('transport', 0, `the peer does not speak ${ALPN}`, false));
      return;
    }
    const peer = credentials.verify(chain, target);
    if (!('fingerprint' in peer)) {
      link.close(peer);
      return;
    }
    // Servers send two tickets. Store only the first, so that a flood of them cannot keep the store busy.
    link.socket.once('session', (ticket) => {
      const isCurrent = this.savesSession && credentials.sessionOwner === this.sessionOwner;
      if (!link.isEnded && isCurrent) credentials.saveSession(target, ticket, chain);
    });
    const session = link.start((pipe) =>
      http2.connect('https://flotilla', { ...sessionOptions(options), createConnection: () => pipe }),
    );
    if (purpose.isBulk === true) link.readAsBulk();
    const own = { ...options, ...purpose, port: address.port, intermediates: credentials.intermediates };
    const notices = session.request({ ':method': 'POST', ':path': GREETING_PATH, ...greetingHeaders(own) });
    notices.on('error', ignoreError).once('response', (headers) => {
      const greeting = readGreeting(headers);
      // The deny list may have changed while the peer delayed its response.
      const why = reasonToDisconnect(peer, credentials.trust.denied, certificateDateMs(context.clock));
      if (greeting?.token === undefined) link.closeForViolation('the peer’s response is not a greeting');
      else if (why !== undefined) link.close(certificateRejected(why, false));
      else if (!link.isEnded) this.handler.onGreeted(link, notices, peer, greeting);
    });
  }

  private onFailed(closed: CloseReason): void {
    const { authorizationError } = this.link.socket;
    const reason: CloseReason = authorizationError
      ? { ...certificateRejected(`this node refused: ${whyUnauthorized(authorizationError)}`, false), by: 'transport' }
      : closed;
    if (reason.reason === 'UNAUTHENTICATED') this.context.tls.forgetSession(this.target);
    this.handler.onFailed(this.context.tls.explainExpiry(reason, () => this.rejectedChain));
  }
}

type LinkPurpose = Pick<Greeting, 'token' | 'isBulk'>;

export interface HandshakeHandler {
  onGreeted(link: TcpLink, notices: Http2Stream, peer: PeerIdentity, greeting: Greeting): void;
  onFailed(reason: CloseReason): void;
}

function connect(context: TcpContext, target: ConnectTarget, to: SocketAddress) {
  const { options, chain } = context.tls.optionsFor(target);
  // The handshake checks `authorized` itself, because Node.js would destroy the socket before the chain can explain the failure.
  const all = { ...options, ...tcpRoute(context.address, to), rejectUnauthorized: false };
  try {
    return { socket: tls.connect(all), storedChain: chain };
  } catch (error) {
    if (options.session === undefined) throw error;
    // OpenSSL cannot read the stored session.
    context.tls.forgetSession(target);
    return { socket: tls.connect({ ...all, session: undefined }), storedChain: [] };
  }
}

/** The server's certificate and its issuers, in DER. */
function serverChainOf(socket: tls.TLSSocket, withIssuers = true): Buffer[] {
  const leaf = socket.getPeerCertificate(withIssuers) as tls.DetailedPeerCertificate;
  return chainOf(leaf).map(({ raw }) => raw);
}

import type { X509Certificate } from 'node:crypto';
import type { TLSSocket } from 'node:tls';
import type { Clock } from '../base/index.js';
import { certificateDateMs } from '../system/index.js';
import { chainOf, PeerChain } from '../transport/index.js';

/** Ends a connection in steps when its client certificate loses its trust, so that a client with a new one can reconnect. */
export class ClientTrust {
  private readonly socket: TLSSocket;
  private readonly connection: PortConnection;
  private readonly clock: Clock;
  private readonly chain: PeerChain;
  /** The expiry dates of the chain, beginning with the leaf's. */
  private readonly expiriesMs: readonly number[];
  private checked: { readonly epoch: number; readonly wallMs: number };
  private distrustedSinceMs: number | undefined;

  /** @param epoch changes whenever a CA is removed or expires */
  constructor(socket: TLSSocket, connection: PortConnection, epoch: number, clock: Clock) {
    const chain = chainOf(socket.getPeerCertificate(true));
    const ders = chain.map(({ raw }) => raw);
    this.socket = socket;
    this.connection = connection;
    this.clock = clock;
    this.chain = new PeerChain(ders, 'client');
    this.expiriesMs = chain.map((certificate) => Date.parse(certificate.valid_to));
    this.checked = { epoch, wallMs: certificateDateMs(clock) };
  }

  check(authorities: readonly X509Certificate[], epoch: number): void {
    const { connection, clock, checked } = this;
    if (this.distrustedSinceMs !== undefined) {
      const elapsedMs = clock.nowMs() - this.distrustedSinceMs;
      if (elapsedMs >= IN_FLIGHT_MS) this.socket.destroy();
      else if (elapsedMs >= GRACE_MS) connection.endGrace();
      return;
    }
    const wallMs = certificateDateMs(clock);
    const hasJustPassed = (dateMs: number): boolean => checked.wallMs <= dateMs && dateMs < wallMs;
    const [leafExpiryMs = 0] = this.expiriesMs;
    this.checked = { epoch, wallMs };
    // A client presents its renewed certificate only on a new connection.
    if (hasJustPassed(leafExpiryMs - GRACE_MS)) connection.retire();
    // OpenSSL accepts more than `PeerChain`, such as version 1 roots. Its verdict stands until something is removed or expires.
    if (epoch === checked.epoch && !this.expiriesMs.some(hasJustPassed)) return;
    const problem = wallMs > leafExpiryMs ? 'it has expired' : this.chain.problem(authorities, wallMs);
    if (problem === undefined) return;
    this.distrustedSinceMs = clock.nowMs();
    connection.retire();
    connection.distrust(`its certificate is no longer trusted: ${problem}`);
  }
}

/** The steps in which a protocol ends a connection. Each may be repeated. */
export interface PortConnection {
  /**
   * Makes the client reconnect, with GOAWAY or with `Connection: close` on the next response. Closing an idle HTTP/1.1
   * connection instead would fail a request that is on its way.
   */
  retire(): void;
  distrust(cause: string): void;
  /** The untrusted client has had the time to send the requests that it had begun. */
  endGrace(): void;
}

/** An idle HTTP/1.1 connection lasts 5 s, and an ordinary request at most 10 s. */
const GRACE_MS = 15_000;
/** How long the in-flight calls of an untrusted client may take, such as a snapshot or the wait for a lock. */
const IN_FLIGHT_MS = 3_600_000;

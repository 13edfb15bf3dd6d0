import type { Clock, PeerIdentity } from '../../../base/index.js';
import { certificateDateMs } from '../../../system/index.js';
import { type CloseReason, certificateRejected } from '../../close-reasons.js';
import type { ConnectTarget } from '../../endpoint.js';
import type { EndpointCounters } from '../../endpoint-counters.js';
import { handshakeQueue } from '../../handshake-queue.js';
import type { EndpointCredentials } from '../../tls/credentials.js';
import type { PeerCertificates, PeerCheck, PeerTrust } from '../../tls/peer-certificate.js';
import { type SessionCache, sessionKey } from '../../tls/session-cache.js';
import type { NativeConnection } from '../native.js';
import type { TransportOptions } from '../options.js';
import type { PeerCosts } from '../peer-costs.js';
import { excessiveCpuUse } from './close-reason.js';

/** The TLS side of a connection: peer certificate verification and, on a client, resumption and 0-RTT data. */
export class QuicHandshake {
  /** The server that can read the 0-RTT data of this side, if it has offered any. @internal */
  earlyPeer: PeerIdentity | undefined;
  /** Whether the handshake resumed a TLS session. */
  resumed = false;
  /** This node's certificates when the handshake began. */
  readonly ownChain: string;
  private offeredSession = false;
  private savesSession = true;
  private readonly context: HandshakeContext;
  private readonly target: ConnectTarget | undefined;
  /** Only a client stores its session. */
  private readonly sessionKey: string | undefined;

  /** @param target `undefined` for an accepted connection */
  constructor(context: HandshakeContext, target: ConnectTarget | undefined) {
    this.context = context;
    this.target = target;
    this.ownChain = context.tls.chain;
    this.sessionKey = target === undefined ? undefined : sessionKey(target.role, target.address, target.mainPort);
  }

  /** Whether this side has offered 0-RTT data. */
  get offeredEarlyData(): boolean {
    return this.earlyPeer !== undefined;
  }

  /** @param waitedMs the time since the handshake's last step */
  isOverdue(waitedMs: number): boolean {
    const { clock, options } = this.context;
    if (this.target === undefined) return waitedMs > handshakeQueue(clock).timeoutMs(options.handshakeTimeoutMs);
    return waitedMs > options.handshakeTimeoutMs && this.target.isWorthWaiting?.() !== true;
  }

  /** Offers the stored session, if there is one. Must be called before the first datagram is sent. */
  offerSession(native: NativeConnection): void {
    const session = this.sessionKey === undefined ? undefined : this.context.sessions.find(this.sessionKey);
    if (session === undefined) return;
    try {
      native.setSession(session);
      this.offeredSession = true;
    } catch {
      // BoringSSL cannot read it.
      this.forgetSession();
    }
  }

  /**
   * Returns whether a client may send 0-RTT data after its first flight. The server of the offered session can read that data
   * without completing the handshake, so its certificate is verified now.
   */
  offerEarlyData(native: NativeConnection): boolean {
    const isWanted = this.offeredSession && this.context.options.earlyData && this.target?.earlyData !== false;
    if (!isWanted || !native.isInEarlyData()) return false;
    const check = this.checkCertificate(native);
    if (check.accepted) this.earlyPeer = check.identity;
    return check.accepted;
  }

  /** Returns the identity in the peer's certificate, or the reason to reject the peer. */
  verify(native: NativeConnection): PeerIdentity | CloseReason {
    const { peerCosts } = this.context;
    this.resumed = native.isResumed();
    const check = this.checkCertificate(native);
    if (!check.accepted) return certificateRejected(check.why, false);
    return peerCosts.isRefused(check.identity.fingerprint) ? excessiveCpuUse(false) : check.identity;
  }

  /** The connection is open. A session that the server did not accept is deleted. */
  onOpen(hasEarlyData: boolean): void {
    const { counters } = this.context;
    if (this.offeredSession && !this.resumed) this.forgetSession();
    if (this.resumed) counters.handshakesResumed += 1;
    else counters.handshakesFull += 1;
    if (this.resumed && hasEarlyData) counters.handshakesEarlyData += 1;
    if (this.target === undefined) counters.connectionsAccepted += 1;
    else counters.connectionsOpened += 1;
  }

  /**
   * Stores the session once the server's first ticket has arrived. Later calls do nothing, so that an old connection
   * does not replace the ticket of a newer one.
   */
  saveFirstSession(native: NativeConnection): void {
    if (!this.savesSession || this.sessionKey === undefined) return;
    const session = native.session();
    if (session === null) return;
    this.savesSession = false;
    if (this.ownChain === this.context.tls.chain) this.context.sessions.save(this.sessionKey, session);
  }

  /** Deletes the stored session, and ignores a ticket that is still to arrive. */
  discardSession(): void {
    this.savesSession = false;
    this.forgetSession();
  }

  forgetSession(): void {
    if (this.sessionKey !== undefined) this.context.sessions.delete(this.sessionKey);
  }

  /** Adds to the reason for a failed handshake what only its certificates show. */
  explain(reason: CloseReason, native: NativeConnection): CloseReason {
    return this.target === undefined ? reason : this.context.tls.explainExpiry(reason, () => native.peerCertChain());
  }

  private checkCertificate(native: NativeConnection): PeerCheck {
    const { certificates, trust, clock } = this.context;
    const purpose = this.target === undefined ? 'client' : 'server';
    return certificates.check(native.peerCertChain(), purpose, this.target ?? {}, trust, certificateDateMs(clock));
  }
}

/** What the handshakes of an endpoint share. */
export interface HandshakeContext {
  readonly clock: Clock;
  readonly counters: EndpointCounters;
  readonly options: TransportOptions;
  readonly sessions: SessionCache;
  readonly certificates: PeerCertificates;
  readonly trust: PeerTrust;
  /** @internal */
  readonly tls: EndpointCredentials;
  readonly peerCosts: PeerCosts;
}

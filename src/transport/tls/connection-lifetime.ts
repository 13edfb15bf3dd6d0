import type { Clock, LimitLog, PeerIdentity } from '../../base/index.js';
import { certificateDateMs } from '../../system/index.js';
import { type CloseReason, certificateRejected } from '../close-reasons.js';
import { type Lifetime, STANDINGS, type Standing } from '../connection.js';
import type { EndpointCredentials } from './credentials.js';
import { peerChainProblem } from './peer-certificate.js';

/**
 * Decides what time does to an open connection, for QUIC and TCP alike. Its age and a renewed certificate only make it outdated,
 * so that the client replaces it. It is closed only if the peer's chain is no longer trusted.
 */
export class ConnectionLifetime implements Lifetime {
  standing: Standing = 'current';
  ageMsMax: number;
  private readonly context: LifetimeContext;
  private readonly connection: AgingConnection;
  /** A connection over TCP has one for each link. */
  private readonly handshakes: { readonly peer: PeerIdentity; readonly ownChain: string }[] = [];
  /** On a client: the worst standing that the server has reported. */
  private reported: Standing = 'current';
  /** When the first certificate of either side expires. */
  private notAfterMs = Number.POSITIVE_INFINITY;
  private distrustedSinceMs: number | undefined;

  constructor(context: LifetimeContext, connection: AgingConnection) {
    this.context = context;
    this.connection = connection;
    this.ageMsMax = context.options.connectionAgeMsMax;
  }

  get localFingerprint(): string {
    return this.context.tls.identity.fingerprint;
  }

  get moveDelayMs(): number {
    const validMs = Math.max(0, this.notAfterMs - certificateDateMs(this.context.clock));
    return Math.min(GRACE * (this.ageMsMax || Number.POSITIVE_INFINITY), validMs / 2);
  }

  /** @param ownChain the `chain` of this node's credentials when the handshake began */
  onHandshake(peer: PeerIdentity, ownChain: string): void {
    this.handshakes.push({ peer, ownChain });
    this.notAfterMs = Math.min(this.notAfterMs, peer.notAfterMs, this.context.tls.identity.notAfterMs);
  }

  /** On a client: the server has reported the connection's standing. */
  onReport(standing: Standing): void {
    this.reported = worseOf(this.reported, standing);
    this.standing = worseOf(this.standing, standing);
  }

  /**
   * Updates {@link standing}. After a change of the CAs, it verifies signatures.
   *
   * @returns the reason to close the connection now, if there is one
   */
  check(nowMs: number): CloseReason | undefined {
    const { tls, options, limitLog } = this.context;
    const { initiator, startedMs, peer, isReplaceable } = this.connection;
    const ageMsMax = this.ageMsMax || Number.POSITIVE_INFINITY;
    const problem = this.chainProblem();
    if (problem === undefined) {
      // On a client, the channel tracks the age, with jitter.
      const isOld = !initiator && nowMs - startedMs > ageMsMax;
      const isRenewed = this.handshakes.some(({ ownChain }) => ownChain !== tls.chain);
      this.distrustedSinceMs = undefined;
      this.standing = worseOf(this.reported, isOld || isRenewed ? 'outdated' : 'current');
      return undefined;
    }
    if (this.distrustedSinceMs === undefined) limitLog.warn('an open connection is no longer trusted', peer, problem);
    this.distrustedSinceMs ??= nowMs;
    // In a CA rotation, the peer's new certificate is on its disk before the old CA is removed here, but the peer may read it one
    // interval later. Until then, a replacement would fail.
    const intervals = (nowMs - this.distrustedSinceMs) / Math.max(tls.reloadIntervalMs, options.certificateCheckMs);
    if (intervals < 1) return undefined;
    // A client that cannot be asked to reconnect would lose its calls even if it has a new certificate.
    const takesCalls = intervals < 1 + GRACE || !isReplaceable;
    this.standing = worseOf(this.reported, takesCalls ? 'outdated' : 'untrusted');
    return nowMs - startedMs > ageMsMax * (1 + GRACE) ? certificateRejected(problem, true) : undefined;
  }

  private chainProblem(): string | undefined {
    const { tls, clock } = this.context;
    const wallMs = certificateDateMs(clock);
    for (const { peer } of this.handshakes) {
      const problem = peerChainProblem(peer, tls.trust, wallMs);
      if (problem !== undefined) return problem;
    }
    return undefined;
  }
}

interface LifetimeContext {
  readonly clock: Clock;
  readonly limitLog: LimitLog;
  readonly options: { readonly connectionAgeMsMax: number; readonly certificateCheckMs: number };
  readonly tls: Pick<EndpointCredentials, 'chain' | 'identity' | 'trust' | 'reloadIntervalMs'>;
}

interface AgingConnection {
  readonly initiator: boolean;
  readonly startedMs: number;
  readonly peer: PeerIdentity | undefined;
  /** False on a server whose client is of a release that ignores requests to replace the connection. */
  readonly isReplaceable: boolean;
}

function worseOf(a: Standing, b: Standing): Standing {
  return STANDINGS.indexOf(a) > STANDINGS.indexOf(b) ? a : b;
}

/** The share of an interval, or of the maximum age, that is added for a replacement or for calls to finish. */
const GRACE = 0.1;

import {
  CLOSE_CODES,
  type Clock,
  type IssuerExpiry,
  LimitLog,
  type Logger,
  type LoopBudget,
  loopBudget,
  type PeerIdentity,
  type Random,
  type SocketAddress,
} from '../../base/index.js';
import { certificateDateMs } from '../../system/index.js';
import type { BufferBudget } from '../buffer-budget.js';
import { type CloseReason, closedLocally } from '../close-reasons.js';
import type { Connection, ConnectionHandler } from '../connection.js';
import { EndpointCounters } from '../endpoint-counters.js';
import { EndpointTimers } from '../housekeeping.js';
import type { SessionStore } from '../session-store.js';
import type { EndpointCredentials } from './credentials.js';
import type { TlsOptions } from './key-material.js';
import type { PeerTrust } from './peer-certificate.js';

/** What the QUIC and TCP endpoints share: their connections, and the renewal and enforcement of certificates. */
export abstract class TlsEndpoint<Tls extends EndpointCredentials, Live extends VerifiedConnection> {
  readonly counters = new EndpointCounters();
  readonly clock: Clock;
  readonly random: Random;
  readonly logger: Logger;
  /** @internal */
  readonly budget: LoopBudget;
  /** @internal */
  readonly buffers: BufferBudget;
  /** @internal */
  readonly tls: Tls;
  /** @internal */
  readonly limitLog: LimitLog;
  protected readonly timers: EndpointTimers;
  protected readonly live = new Set<Live>();
  protected acceptHandler: ((connection: Connection) => ConnectionHandler) | undefined;
  protected closing: Promise<void> | undefined;

  protected constructor(given: TlsEndpointOptions, tls: Tls, certificateCheckMs: number) {
    this.tls = tls;
    this.clock = given.clock;
    this.random = given.random;
    this.logger = given.logger;
    this.limitLog = new LimitLog(given.clock, given.logger);
    this.budget = loopBudget(given.clock, given.trafficClass ?? 'data');
    this.buffers = given.buffers;
    this.timers = new EndpointTimers(this.clock);
    this.timers.every(certificateCheckMs, () => this.checkCertificates());
    if (tls.reloadIntervalMs > 0) this.timers.every(tls.reloadIntervalMs, () => void this.reloadChangedTls());
  }

  /** The identity in this node's certificate. */
  get identity(): PeerIdentity {
    return this.tls.identity;
  }

  get issuerExpiry(): IssuerExpiry | undefined {
    return this.tls.issuerExpiry;
  }

  /** What peer certificates are verified against. */
  get trust(): PeerTrust {
    return this.tls.trust;
  }

  /** @internal */
  get isServing(): boolean {
    return this.acceptHandler !== undefined && this.closing === undefined;
  }

  listen(accept: (connection: Connection) => ConnectionHandler): void {
    this.acceptHandler = accept;
  }

  /** @throws RangeError unless the key has 48 bytes */
  setTicketKey(key: Uint8Array): void {
    this.tls.setTicketKey(key);
  }

  denyCertificates(fingerprints: readonly string[]): void {
    this.tls.denyAlso(fingerprints);
    this.checkCertificates();
  }

  /** @internal */
  onVerified(listener: (peer: PeerIdentity) => void): void {
    this.tls.certificates.onVerified.add(listener);
  }

  /**
   * Reloads the certificate files, and closes connections whose peer is now on the deny list. Connections that began with another
   * certificate or a removed CA are reported as worn out. If the files are unusable, the error is logged and the old ones stay in use.
   *
   * @returns whether anything changed
   */
  async reloadTls(): Promise<boolean> {
    const hasChanged = await this.tls.reload();
    this.onTlsReloaded?.();
    this.checkCertificates();
    return hasChanged;
  }

  close(reason = 'the node is shutting down'): Promise<void> {
    this.closing ??= this.shutDown(reason);
    return this.closing;
  }

  /** Counts and logs an incoming connection that is refused at a limit, and returns the reason to send. @internal */
  protected refuseAtLimit(peer: PeerIdentity, message: string): CloseReason {
    this.counters.droppedOverLimit += 1;
    this.counters.connectionsRefused += 1;
    this.limitLog.warn('a connection was refused', peer, message);
    return closedLocally('local', CLOSE_CODES.EXCESSIVE_LOAD, message, false);
  }

  private async reloadChangedTls(): Promise<void> {
    if (await this.tls.needsReload()) await this.reloadTls();
  }

  protected checkCertificates(): void {
    const wallMs = certificateDateMs(this.clock);
    for (const connection of this.live) connection.recheckPeer(this.trust.denied, wallMs);
  }

  protected onTlsReloaded?(): void;
  protected abstract shutDown(reason: string): Promise<void>;
}

interface VerifiedConnection extends Connection {
  /** Closes the connection if the peer's certificate has expired or was put on the deny list. */
  recheckPeer(denied: ReadonlySet<string>, wallMs: number): void;
}

export interface TlsEndpointOptions {
  /** The address to bind. Port 0 picks a free one. `0.0.0.0` binds all IPv4 interfaces, `::` IPv6 as well. */
  readonly listen: SocketAddress;
  readonly tls: TlsOptions;
  readonly clock: Clock;
  readonly random: Random;
  readonly logger: Logger;
  /** Limits the memory that connections use for buffers. All sockets of a node share one. @internal */
  readonly buffers: BufferBudget;
  /** The class whose share of the event loop the socket uses. Default: `data`. */
  readonly trafficClass?: 'data' | 'bulk' | undefined;
  /** Stores TLS sessions for resumption. Default: in memory, until the endpoint is closed. */
  readonly sessions?: SessionStore | undefined;
  /**
   * The 48-byte key that encrypts session tickets. Nodes with the same key resume each other's sessions. Default:
   * random.
   */
  readonly ticketKey?: Uint8Array | undefined;
}

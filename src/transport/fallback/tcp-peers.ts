import {
  CLOSE_CODES,
  type Clock,
  formatAddress,
  type Logger,
  type SocketAddress,
  type Timer,
} from '../../base/index.js';
import { type Connection, type ConnectionHandler, SILENT_CONNECTION_HANDLER } from '../connection.js';
import type { ConnectTarget, StreamEndpoint } from '../endpoint.js';

/**
 * The peers that respond over TCP but not over QUIC. While one has a TCP connection, QUIC is probed with exponential
 * backoff. When a probe succeeds, the owners of those connections are asked to replace them, which loses no calls.
 */
export class TcpPeers {
  private readonly quic: Pick<StreamEndpoint, 'connect'>;
  private readonly clock: Clock;
  private readonly logger: Logger;
  private readonly peers = new Map<string, TcpPeer>();
  private warnedMs = Number.NEGATIVE_INFINITY;
  private shouldLogRecovery = false;

  constructor(quic: TcpPeers['quic'], clock: Clock, logger: Logger) {
    this.quic = quic;
    this.clock = clock;
    this.logger = logger;
  }

  get isEmpty(): boolean {
    for (const { hasQuic } of this.peers.values()) if (!hasQuic) return false;
    return true;
  }

  has(address: SocketAddress): boolean {
    return this.peers.size > 0 && this.peers.get(formatAddress(address))?.hasQuic === false;
  }

  /** Records that the peer responded only over TCP. */
  onTcp(target: ConnectTarget, used: { connection: Connection; handler: ConnectionHandler } | undefined): void {
    const key = formatAddress(target.address);
    if (!this.shouldLogRecovery) this.warn(key);
    const peer = this.peers.get(key) ?? { key, target, connections: new Map(), hasQuic: false, pauseMs: PAUSE_MS_MIN };
    this.peers.set(key, peer);
    peer.target = target;
    peer.hasQuic = false;
    if (used !== undefined) peer.connections.set(used.connection, used.handler);
    if (peer.connections.size <= 1) this.schedule(peer);
  }

  /** A QUIC handshake with the peer has completed. */
  onQuic(address: SocketAddress): void {
    const peer = this.peers.size === 0 ? undefined : this.peers.get(formatAddress(address));
    if (peer === undefined || peer.hasQuic) return;
    peer.hasQuic = true;
    this.schedule(peer);
    if (!this.shouldLogRecovery || [...this.peers.values()].some(usesTcp)) return;
    this.shouldLogRecovery = false;
    this.logger.info({ peer: peer.key }, 'QUIC works again, so calls switch back from TCP');
  }

  onClosed(address: SocketAddress, connection: Connection): void {
    const peer = this.peers.get(formatAddress(address));
    if (peer?.connections.delete(connection) === true && peer.connections.size === 0) this.schedule(peer);
  }

  close(): void {
    for (const { timer } of this.peers.values()) timer?.cancel();
    this.peers.clear();
  }

  private warn(peer: string): void {
    const nowMs = this.clock.nowMs();
    if (nowMs - this.warnedMs < WARNING_INTERVAL_MS) return;
    this.warnedMs = nowMs;
    this.shouldLogRecovery = true;
    this.logger.warn(
      { peer },
      'a peer answers over TCP but not over QUIC, so calls use TLS over TCP: to use QUIC, allow UDP to and from its port, ' +
        'and check that it has a QUIC engine (`flotilla doctor`)',
    );
  }

  private schedule(peer: TcpPeer): void {
    peer.timer?.cancel();
    const wait = (delayMs: number, then: () => void): void => {
      peer.timer = this.clock.setTimer(delayMs, then, { unref: true });
    };
    if (peer.connections.size === 0) wait(RETENTION_MS, () => this.forget(peer));
    else if (peer.hasQuic) wait(PAUSE_MS_MIN, () => this.replace(peer));
    else wait(peer.pauseMs, () => this.probe(peer));
  }

  private forget({ key }: TcpPeer): void {
    this.peers.delete(key);
    if (this.peers.size === 0) this.shouldLogRecovery = false;
  }

  private replace(peer: TcpPeer): void {
    this.schedule(peer);
    for (const [connection, handler] of [...peer.connections]) handler.onWornOut?.(connection);
  }

  private probe(peer: TcpPeer): void {
    peer.pauseMs = Math.min(2 * peer.pauseMs, PAUSE_MS_MAX);
    this.quic.connect(
      { ...peer.target, earlyData: false },
      {
        ...SILENT_CONNECTION_HANDLER,
        onOpen: (connection) => {
          connection.close(CLOSE_CODES.NONE, 'QUIC works again');
          this.onQuic(peer.target.address);
        },
        onClosed: () => {
          if (this.peers.get(peer.key) === peer && usesTcp(peer)) this.schedule(peer);
        },
      },
    );
  }
}

interface TcpPeer {
  readonly key: string;
  target: ConnectTarget;
  /** This node's open outbound TCP connections to the peer. */
  readonly connections: Map<Connection, ConnectionHandler>;
  /** Whether QUIC works again. */
  hasQuic: boolean;
  /** The delay before the next QUIC probe. */
  pauseMs: number;
  timer?: Timer;
}

function usesTcp({ hasQuic, connections }: TcpPeer): boolean {
  return !hasQuic && connections.size > 0;
}

const PAUSE_MS_MIN = 1_000;
const PAUSE_MS_MAX = 15_000;
/** How long a peer without connections is remembered. */
const RETENTION_MS = 600_000;
/** A flapping path causes at most one warning per interval. */
const WARNING_INTERVAL_MS = 60_000;

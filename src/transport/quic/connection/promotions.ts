import { formatAddress, type SocketAddress, sameAddress } from '../../../base/index.js';
import type { DatagramSize } from '../../connection.js';
import type { NativeConnection } from '../native.js';
import { supportsFragments } from '../socket/connection-id.js';

/**
 * Gives a client long packets to a worker while their connection is busy and loses little.
 *
 * With long packets the congestion window never falls below 32 KB, so hundreds of such connections would overrun a
 * bottleneck. But only a few can each move a megabyte per second through it, and only those save much CPU time. quiche
 * fixes the packet size when it creates a connection, so a change replaces the connection.
 */
export class Promotions {
  private readonly usages = new WeakMap<PromotedConnection, Usage>();
  /** By the worker's address: whether its next connections have long packets, or must not be promoted. */
  private readonly verdicts = new Map<string, Verdict>();
  private readonly connections: ReadonlySet<PromotedConnection>;

  /** @param connections all connections of the endpoint that have not ended */
  constructor(connections: ReadonlySet<PromotedConnection>) {
    this.connections = connections;
  }

  /** Registers a new connection to a worker. Returns whether it must request long packets. */
  add(connection: PromotedConnection, remote: SocketAddress, nowMs: number): boolean {
    const isLong = this.verdictOn(remote, nowMs) === 'promoted';
    this.usages.set(connection, { isLong, checkedMs: nowMs, busyMs: nowMs, bytes: 0, sent: 0, lost: 0 });
    return isLong;
  }

  /** Call it about once a second. It ignores connections that are not registered. */
  check(connection: PromotedConnection, nowMs: number): void {
    const { native, remote, transferredBytes, datagramSize } = connection;
    const usage = this.usages.get(connection);
    if (usage === undefined || native === undefined || !connection.usable) return;
    const elapsedMs = nowMs - usage.checkedMs;
    if (elapsedMs < INTERVAL_MS_MIN) return;
    const isBusy = transferredBytes - usage.bytes >= BUSY_BYTES_PER_MS * elapsedMs;
    usage.bytes = transferredBytes;
    usage.checkedMs = nowMs;
    if (isBusy) usage.busyMs = nowMs;
    if (usage.isLong) {
      if (takeLossShare(usage, native) > LOSS_SHARE_MAX) this.record(remote, 'lossy', nowMs);
      if (this.verdictOn(remote, nowMs) === 'lossy' || nowMs - usage.busyMs >= IDLE_MS) connection.onWornOut();
      return;
    }
    if (!isBusy || !supportsFragments(native.destinationId())) return;
    // A new connection would lose packets until it has found the path's MTU again.
    if (datagramSize !== undefined && datagramSize.bytes < datagramSize.bytesMax) return;
    if (takeLossShare(usage, native) > LOSS_SHARE_MAX || this.verdictOn(remote, nowMs) === 'lossy') return;
    if ([...this.connections].filter((other) => sameAddress(other.remote, remote)).length >= CONNECTIONS_MAX) return;
    // A stream may keep the connection busy after it was replaced.
    this.usages.delete(connection);
    this.record(remote, 'promoted', nowMs);
    connection.onWornOut();
  }

  private verdictOn(remote: SocketAddress, nowMs: number): Verdict['kind'] | undefined {
    const verdict = this.verdicts.get(formatAddress(remote));
    return verdict !== undefined && nowMs < verdict.untilMs ? verdict.kind : undefined;
  }

  private record(remote: SocketAddress, kind: Verdict['kind'], nowMs: number): void {
    for (const [address, { untilMs }] of this.verdicts) if (untilMs <= nowMs) this.verdicts.delete(address);
    this.verdicts.set(formatAddress(remote), { kind, untilMs: nowMs + VERDICT_MS[kind] });
  }
}

/** Returns the fraction of the packets since the last call that were lost. */
function takeLossShare(usage: Usage, native: Pick<NativeConnection, 'stats'>): number {
  const { sent, lost } = native.stats();
  const share = (lost - usage.lost) / Math.max(SAMPLE_PACKETS_MIN, sent - usage.sent);
  usage.sent = sent;
  usage.lost = lost;
  return share;
}

/** What promotions need from a connection. */
export interface PromotedConnection {
  readonly native: Pick<NativeConnection, 'stats' | 'destinationId'> | undefined;
  readonly remote: SocketAddress;
  readonly datagramSize: Pick<DatagramSize, 'bytes' | 'bytesMax'> | undefined;
  readonly usable: boolean;
  /** The bytes sent and received so far. */
  readonly transferredBytes: number;
  /** Makes the client replace the connection. */
  onWornOut(): void;
}

interface Usage {
  readonly isLong: boolean;
  checkedMs: number;
  /** When the connection was last found busy. */
  busyMs: number;
  /** The connection's counters when they were last read. */
  bytes: number;
  sent: number;
  lost: number;
}

interface Verdict {
  readonly kind: 'promoted' | 'lossy';
  readonly untilMs: number;
}

/** 1 MB/s in both directions together. */
const BUSY_BYTES_PER_MS = 1_000;
/** A shorter interval would take one burst for a rate. */
const INTERVAL_MS_MIN = 500;
/** A connection returns to ordinary packets when it has not been busy for this long. */
const IDLE_MS = 10_000;
/** Long-lived streams keep replaced connections open. With this many to one worker, none is promoted. */
const CONNECTIONS_MAX = 4;
const LOSS_SHARE_MAX = 0.01;
/** A single loss among a few packets says little about a path. */
const SAMPLE_PACKETS_MIN = 100;
/** A promotion only has to last until the client has resolved the worker's name and dialled. */
const VERDICT_MS = { promoted: 1_000, lossy: 600_000 };

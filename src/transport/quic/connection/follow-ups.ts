import type { Clock, NodeId } from '../../../base/index.js';
import type { NativeConnection } from '../native.js';

/**
 * Sends PING frames after the control messages of a connection on a lossy path, so that a lost message costs one round
 * trip.
 *
 * QUIC detects a loss when later packets are acknowledged. Nothing follows a heartbeat, so its loss would be found only
 * by the probe timeout, or the next heartbeat. Three later packets reveal it whatever the RTT estimate is (RFC 9002,
 * section 6.1.1). That matters with quiche 0.18, whose pacer inflates the estimate many times after a few losses.
 */
export class FollowUps {
  private readonly connection: FollowedConnection;
  private readonly peer: NodeId;
  private readonly context: FollowUpContext;
  private lostPackets: number;
  private checkedMs = Number.NEGATIVE_INFINITY;
  private isLossy = false;
  /** How many packets must still follow the last control message. The timer runs while this is above 0. */
  private packetsLeft = 0;
  private hasWrittenSinceTick = false;

  constructor(connection: FollowedConnection, peer: NodeId, context: FollowUpContext) {
    this.connection = connection;
    this.peer = peer;
    this.context = context;
    // Packets of the handshake are also lost if the peer has not started yet.
    this.lostPackets = connection.native?.stats().lost ?? 0;
  }

  /** quiche has accepted bytes of a stream. */
  onWritten(isControl: boolean): void {
    this.hasWrittenSinceTick = true;
    if (!isControl) return;
    const { heardMs } = this.connection;
    // Only an acknowledgement reveals a loss, so the time of the last datagram serves as the clock.
    if (heardMs - this.checkedMs >= CHECK_MS) this.checkPath(heardMs);
    // A bulk connection only reports its losses. It has no heartbeats.
    if (!this.isLossy || this.context.isBulk) return;
    if (this.packetsLeft === 0) {
      this.hasWrittenSinceTick = false;
      this.tickLater();
    }
    // A timer that already runs will count the message itself.
    this.packetsLeft = this.hasWrittenSinceTick ? PACKET_THRESHOLD + 1 : PACKET_THRESHOLD;
  }

  private checkPath(nowMs: number): void {
    const { lastLossMs } = this.context;
    const lostPackets = this.connection.native?.stats().lost ?? 0;
    if (lostPackets > this.lostPackets) lastLossMs.set(this.peer, nowMs);
    this.lostPackets = lostPackets;
    this.checkedMs = nowMs;
    this.isLossy = nowMs - (lastLossMs.get(this.peer) ?? Number.NEGATIVE_INFINITY) < LOSSY_MS;
  }

  private tickLater(): void {
    this.context.clock.setTimer(INTERVAL_MS, this.tick, { unref: true });
  }

  private readonly tick = (): void => {
    const { connection, hasWrittenSinceTick } = this;
    this.hasWrittenSinceTick = false;
    this.packetsLeft -= 1;
    if (this.packetsLeft > 0) this.tickLater();
    const isPeerSilent = this.context.clock.nowMs() - connection.heardMs > SILENT_MS;
    // Stream data reveals a loss as well as a PING does.
    if (hasWrittenSinceTick || isPeerSilent || !connection.usable) return;
    connection.native?.sendAckEliciting();
    connection.requestFlush(true);
  };
}

/** What follow-ups need from their connection. */
export interface FollowedConnection {
  readonly native: Pick<NativeConnection, 'stats' | 'sendAckEliciting'> | undefined;
  readonly usable: boolean;
  /** When the last datagram from the peer arrived. */
  readonly heardMs: number;
  requestFlush(now: true): void;
}

/** What the follow-ups of an endpoint share. */
export interface FollowUpContext {
  readonly clock: Clock;
  readonly isBulk: boolean;
  /**
   * When a packet to each director was last found lost. All sockets of a node share it, because a snapshot reveals a
   * lossy path long before the first heartbeat is lost.
   */
  readonly lastLossMs: Map<NodeId, number>;
}

/** kPacketThreshold of RFC 9002. */
const PACKET_THRESHOLD = 3;
/** With a gap, each PING has its own acknowledgement, so one of those may be lost too. */
const INTERVAL_MS = 2;
/** Reading quiche's statistics every 20 ms would take 1 % of a busy director's CPU time. */
const CHECK_MS = 80;
/** A path counts as lossy for this long after a loss. */
const LOSSY_MS = 30_000;
/** A peer that has sent nothing for this long is down or overloaded, and more packets would not help. */
const SILENT_MS = 1_000;

import type { Clock } from '../../../base/index.js';

/**
 * Delays acknowledgements, so that few datagrams carry nothing else.
 *
 * quiche acknowledges received data with the next `send`, in an ACK-only datagram if there is nothing else to send. But
 * a reply or the next request often follows soon. So the acknowledgement of a small datagram that delivered data is
 * delayed by some milliseconds, less than the `max_ack_delay` of 25 ms. Anything that may be part of a transfer is
 * acknowledged immediately, because its sender is waiting for its windows to open. That is why RFC 9000, section
 * 13.2.2, recommends acknowledging every second datagram; for small ones it is every eighth here.
 *
 * Long packets are the exception, because a receiver that is busy with them runs several event-loop iterations per
 * millisecond. While each iteration brings more, one acknowledgement per 256 KiB is enough. It is sent in the first
 * iteration that brings none.
 *
 * A complete large message does not count as a transfer either: a sender that is blocked by a window stops in the
 * middle of a message. So the acknowledgement of a log entry or a large request is piggybacked on the reply.
 *
 * After several delays with nothing to piggyback on, the connection stops delaying, and tries again occasionally.
 */
export class AckDelay {
  private state: AckState = SEND;
  /** How many delayed acknowledgements in a row had to be sent alone. */
  private wastedDelays = 0;
  private skipped = 0;
  /** How many datagrams have arrived since the last send. */
  private unacknowledged = 0;
  private unacknowledgedBytes = 0;
  /** How many small datagrams have arrived since the last large one. */
  private consecutiveSmall = SMALL_MIN;
  /** Whether the acknowledgement has already waited for a whole interval of `DelayedAcks`. */
  private isOld = false;
  /** Whether this poll must send for a reason other than the number and size of the received datagrams. */
  private isRequested = true;

  /** Ends the delay, whatever else arrives in this event-loop iteration. */
  requestSend(): void {
    this.state = SEND;
    this.isRequested = true;
  }

  /** @param mayWait whether the handshake is complete and streams may be used */
  onDatagram(bytes: number, mayWait: boolean): void {
    this.unacknowledged += 1;
    this.isRequested ||= !mayWait;
    this.consecutiveSmall = bytes < LARGE_BYTES ? this.consecutiveSmall + 1 : 0;
    const isInteractive = this.consecutiveSmall > SMALL_MIN && this.unacknowledged < UNACKNOWLEDGED_MAX;
    this.unacknowledgedBytes += bytes;
    const isStream = bytes >= LONG_PACKET_BYTES && this.unacknowledgedBytes < UNACKNOWLEDGED_BYTES_MAX;
    if (mayWait && isStream && this.state !== SEND) this.state = STREAMING;
    else if (!mayWait || !isInteractive) this.state = SEND;
    else if (this.state === NOTHING) this.state = DELIVERED;
  }

  /**
   * The datagram delivered no data, so there is no reply to wait for. It may have acknowledged data, and so opened the
   * window for pending bytes.
   */
  onNothingDelivered(): void {
    if (this.state !== NOTHING) this.requestSend();
  }

  /** The datagrams have completed a large message, and no other message is partially received. */
  onWholeMessage(): void {
    this.consecutiveSmall = SMALL_MIN;
    if (this.state === NOTHING || this.isRequested || this.unacknowledgedBytes >= UNACKNOWLEDGED_BYTES_MAX) return;
    this.unacknowledged = 1;
    this.state = DELIVERED;
  }

  /**
   * Everything sendable has been sent.
   *
   * @param isInMessage whether a message is partially received. Its sender may have been blocked by the stream window,
   *   so the rest is acknowledged immediately too: quiche starts with a window of 32 KiB, and doubles it only after two
   *   updates within two round trips.
   */
  onSent(isInMessage = false): void {
    if (this.state === WAITING) this.wastedDelays = 0;
    this.state = NOTHING;
    this.unacknowledged = 0;
    this.unacknowledgedBytes = 0;
    this.isRequested = isInMessage;
    this.isOld = false;
  }

  /**
   * Returns what to do at the end of this event-loop iteration. After `wait`, `isOverdue` is called periodically. After
   * `again`, this is called in the next iteration.
   *
   * @param hasUnsent whether there are pending bytes, for which the datagrams may have opened the window
   * @param isInMessage whether a message is partially received, whose sender may be blocked by a window
   */
  next(hasUnsent = false, isInMessage = false): 'nothing' | 'wait' | 'again' | 'send' {
    if (this.state === NOTHING) return 'nothing';
    if (this.state === WAITING) return hasUnsent || isInMessage ? 'send' : 'nothing';
    if (this.state === STREAMING && !hasUnsent) {
      this.state = STREAMED;
      return 'again';
    }
    if (this.state !== DELIVERED || hasUnsent || isInMessage || !this.isWorthWaiting()) return 'send';
    this.state = WAITING;
    return 'wait';
  }

  /** Whether everything that has arrived is acknowledged. @internal */
  get isSettled(): boolean {
    return this.state === NOTHING;
  }

  /** Whether an acknowledgement is still waiting. */
  get isWaiting(): boolean {
    return this.state === WAITING;
  }

  /** Returns whether the delayed acknowledgement must be sent now. */
  isOverdue(): boolean {
    if (this.state !== WAITING) return false;
    if (this.isOld) {
      this.state = SEND;
      this.wastedDelays += 1;
      return true;
    }
    this.isOld = true;
    return false;
  }

  private isWorthWaiting(): boolean {
    if (this.wastedDelays < WASTED_DELAYS_MAX) return true;
    this.skipped = (this.skipped + 1) % RETRY_AFTER;
    return this.skipped === 0;
  }
}

type AckState = 0 | 1 | 2 | 3 | 4 | 5;
const NOTHING = 0;
/** Small datagrams have delivered data in this event-loop iteration, and nothing has been sent since. */
const DELIVERED = 1;
const SEND = 2;
/** Their acknowledgement is waiting for something to piggyback on. */
const WAITING = 3;
/** Long packets have arrived in this event-loop iteration, or in the previous one. */
const STREAMING = 4;
const STREAMED = 5;
const WASTED_DELAYS_MAX = 4;
const RETRY_AFTER = 16;
/** All datagrams of a transfer but the last are at least this large. */
const LARGE_BYTES = 1_100;
/** After a large datagram, this many small ones are acknowledged immediately. */
const SMALL_MIN = 8;
const UNACKNOWLEDGED_MAX = 8;
/** No datagram on a real network is this large. */
const LONG_PACKET_BYTES = 10_000;
const UNACKNOWLEDGED_BYTES_MAX = 256 * 1024;

/** A connection with a delayed acknowledgement. */
export interface WaitingConnection {
  readonly ackDelay: Pick<AckDelay, 'isOverdue' | 'isWaiting'>;
  /** Sends immediately, including the acknowledgement. */
  requestFlush(now: true): void;
}

/**
 * Flushes delayed acknowledgements that found nothing to piggyback on, after one to two intervals. One timer serves all
 * connections of an endpoint, and runs only while one of them is waiting.
 */
export class DelayedAcks {
  private readonly clock: Clock;
  private readonly waiting = new Set<WaitingConnection>();

  constructor(clock: Clock) {
    this.clock = clock;
  }

  add(connection: WaitingConnection): void {
    if (this.waiting.size === 0) this.start();
    this.waiting.add(connection);
  }

  private start(): void {
    this.clock.setTimer(INTERVAL_MS, this.check, { unref: true });
  }

  private readonly check = (): void => {
    for (const connection of this.waiting) {
      if (connection.ackDelay.isOverdue()) connection.requestFlush(true);
      if (!connection.ackDelay.isWaiting) this.waiting.delete(connection);
    }
    if (this.waiting.size > 0) this.start();
  };
}

const INTERVAL_MS = 10;

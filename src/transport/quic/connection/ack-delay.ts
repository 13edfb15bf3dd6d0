import type { Clock } from '../../../base/index.js';

/**
 * Decides when a connection acknowledges what it has received, so that few datagrams carry nothing but an acknowledgement.
 *
 * quiche acknowledges received data with the next `send`, in a datagram of its own if there is nothing else to send. But soon
 * there often is: a reply, or the next request. So the acknowledgement of a short datagram that delivered data waits for some
 * milliseconds, far less than the `max_ack_delay` of 25 ms. All that may belong to a transfer is acknowledged at once, because
 * its sender waits for room in its windows. That is why RFC 9000, section 13.2.2, recommends an acknowledgement for every
 * second datagram; for short ones it is every eighth here.
 *
 * Long packets are the exception, because a receiver that is busy with them has several turns in a millisecond. As long as each
 * turn brings more, one acknowledgement for 256 KiB is enough. It leaves in the first turn that brings none.
 *
 * A long message that has arrived whole is no part of a transfer either: a sender that waits for room stops in the middle of a message.
 * So the acknowledgement of a log entry or a long request leaves with the answer.
 *
 * If there is nothing to send for several times, the connection stops waiting, and tries again now and then.
 */
export class AckDelay {
  private state: State = SEND;
  /** How many acknowledgements in a row had to leave alone after all. */
  private waitsInVain = 0;
  private skipped = 0;
  /** How many datagrams have arrived since the last send. */
  private unacknowledged = 0;
  private unacknowledgedBytes = 0;
  /** How many short datagrams have arrived since the last long one. */
  private shortInARow = SHORT_MIN;
  /** Whether the acknowledgement has already waited for a whole interval of `LateAcks`. */
  private isOld = false;
  /** Whether the turn has to send for another reason than the number and the length of the datagrams. */
  private isRequested = true;

  /** Something other than an acknowledgement may have to leave, so the turn sends. */
  requestSend(): void {
    if (this.state === WAITING) this.waitsInVain = 0;
    this.state = SEND;
    this.isRequested = true;
  }

  /** @param mayWait whether the handshake is complete and streams may be used */
  onDatagram(bytes: number, mayWait: boolean): void {
    this.unacknowledged += 1;
    this.isRequested ||= !mayWait;
    this.shortInARow = bytes < LONG_BYTES ? this.shortInARow + 1 : 0;
    const isTalk = this.shortInARow > SHORT_MIN && this.unacknowledged < UNACKNOWLEDGED_MAX;
    this.unacknowledgedBytes += bytes;
    const isStream = bytes >= LONG_PACKET_BYTES && this.unacknowledgedBytes < UNACKNOWLEDGED_BYTES_MAX;
    if (mayWait && isStream && this.state !== SEND) this.state = STREAMING;
    else if (!mayWait || !isTalk) this.state = SEND;
    else if (this.state === NOTHING) this.state = DELIVERED;
  }

  /**
   * The datagram delivered nothing to the user, so there will be no answer to wait for. It may have acknowledged data
   * and so allow queued data to be sent.
   */
  onNothingDelivered(): void {
    if (this.state === NOTHING) return;
    this.state = SEND;
    this.isRequested = true;
  }

  /** The datagrams have completed a long message, and no other message has arrived in part. */
  onWholeMessage(): void {
    this.shortInARow = SHORT_MIN;
    if (this.state === NOTHING || this.isRequested || this.unacknowledgedBytes >= UNACKNOWLEDGED_BYTES_MAX) return;
    this.unacknowledged = 1;
    this.state = DELIVERED;
  }

  /**
   * Everything that could leave has left.
   *
   * @param isInMessage whether a message has arrived in part. Its sender may have waited for the window of the stream, so the rest is
   * acknowledged at once, too: quiche begins with a window of 32 KiB, and doubles it only after two updates within two round trips.
   */
  onSent(isInMessage = false): void {
    if (this.state === WAITING) this.waitsInVain = 0;
    this.state = NOTHING;
    this.unacknowledged = 0;
    this.unacknowledgedBytes = 0;
    this.isRequested = isInMessage;
    this.isOld = false;
  }

  /**
   * Returns what to do at the end of this turn. After `wait`, `isOverdue` is called at regular intervals. After `again`, this is
   * called in the next turn.
   *
   * @param hasUnsent whether bytes wait, for which the datagrams may have made room
   * @param isInMessage whether a message has arrived in part, whose sender may wait for room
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

  /** Whether an acknowledgement is still waiting. */
  get isWaiting(): boolean {
    return this.state === WAITING;
  }

  /** Returns whether the acknowledgement that waits has to leave now. */
  isOverdue(): boolean {
    if (this.state !== WAITING) return false;
    if (this.isOld) {
      this.state = SEND;
      this.waitsInVain += 1;
      return true;
    }
    this.isOld = true;
    return false;
  }

  private isWorthWaiting(): boolean {
    if (this.waitsInVain < WAITS_IN_VAIN_MAX) return true;
    this.skipped = (this.skipped + 1) % RETRY_AFTER;
    return this.skipped === 0;
  }
}

type State = 0 | 1 | 2 | 3 | 4 | 5;
const NOTHING = 0;
/** Short datagrams have delivered data to the user in this turn, and nothing was sent since. */
const DELIVERED = 1;
const SEND = 2;
/** Their acknowledgement waits for something to leave with. */
const WAITING = 3;
/** Long packets have arrived in this turn, or in the one before. */
const STREAMING = 4;
const STREAMED = 5;
const WAITS_IN_VAIN_MAX = 4;
const RETRY_AFTER = 16;
/** Datagrams of a transfer are at least as long, save the last one. */
const LONG_BYTES = 1_100;
/** After a long datagram, so many short ones are acknowledged at once. */
const SHORT_MIN = 8;
const UNACKNOWLEDGED_MAX = 8;
/** No datagram of a network is so long. */
const LONG_PACKET_BYTES = 10_000;
const UNACKNOWLEDGED_BYTES_MAX = 256 * 1024;

/** A connection whose acknowledgement waits. */
export interface WaitingConnection {
  readonly ackDelay: Pick<AckDelay, 'isOverdue' | 'isWaiting'>;
  /** Sends now, and the acknowledgement with it. */
  requestFlush(now: true): void;
}

/**
 * Ends the wait of acknowledgements that had nothing to leave with: after one to two intervals. One timer serves all
 * connections of an endpoint. It runs only while one of them waits.
 */
export class LateAcks {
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

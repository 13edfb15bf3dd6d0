import type { Clock, Timer } from '../base/index.js';
import type { Carrier, NodeChannel } from './caller.js';

/**
 * How long a client waits, in milliseconds, for a node that sends a heartbeat every `heartbeatMs`.
 *
 * With short intervals 4 may be missed, because a busy node or a lost packet easily costs one. With intervals of 1 s or
 * more, 2.5 are enough, and detect a dead node sooner.
 */
export function silenceLimitMs(heartbeatMs: number): number {
  return Math.max(2.5 * heartbeatMs, Math.min(4 * heartbeatMs, 2_000));
}

/** The connection that carries one streaming call: the channel's current one, until the call has its own. */
export class CallCarrier implements Carrier {
  private connection: Carrier;

  constructor(channel: Carrier) {
    this.connection = channel;
  }

  get heardMs(): number {
    return this.connection.heardMs;
  }

  /** Pass this as the call's `onCarrier` option. */
  readonly onCarrier = (connection: Carrier): void => {
    this.connection = connection;
  };
}

/**
 * Call this before a call that should be answered quickly, and cancel it when the call has ended. The peer may have
 * vanished without closing the connection, because its process was restarted or it has dropped the connection. Then not
 * even an acknowledgement arrives, and the channel reconnects, more than once if necessary, instead of waiting for the
 * call's deadline. This is more likely after the connection was idle.
 */
export function watchAnswer(channel: NodeChannel, clock: Clock): Pick<Timer, 'cancel'> {
  const startMs = clock.nowMs();
  const check = (): void => {
    const nowMs = clock.nowMs();
    // The RTT is read only now, because that costs more than most calls.
    if (nowMs - startMs >= 3 * channel.rttMs()) channel.onSilence(Math.max(startMs, nowMs - BUSY_MS));
    timer = clock.setTimer(BUSY_MS, check, { unref: true });
  };
  let timer = clock.setTimer(startMs - channel.heardMs < IDLE_MS ? BUSY_MS : IDLE_ACK_MS, check, { unref: true });
  return { cancel: () => timer.cancel() };
}

/** After this time without a packet, a connection may be half-open. */
const IDLE_MS = 1_000;
/** If an acknowledgement on an idle connection takes longer than this, a new handshake is worthwhile. */
const IDLE_ACK_MS = 250;
/** A node that sent a packet recently may be busy, but sends another within this time. */
const BUSY_MS = 1_000;

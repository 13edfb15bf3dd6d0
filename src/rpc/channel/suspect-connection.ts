import { type Clock, IdleTimer, type Timer } from '../../base/index.js';
import type { ClientConnection } from './connection.js';

/**
 * A connection on which a reply is overdue and no packets arrive. The peer may be starved of CPU, or another process
 * may have replaced it. In-flight calls keep waiting, while a new connection is opened for other calls.
 */
export class SuspectConnection {
  readonly connection: ClientConnection;
  private readonly sinceMs: number;
  private readonly clock: Clock;
  private readonly decide: (suspect: SuspectConnection) => void;
  private silenceTimer: IdleTimer;
  private soon: Timer | undefined;

  /**
   * @param sinceMs the clock time since which nothing has arrived
   * @param silenceMs maximum duration of the silence
   * @param decide called when the silence has lasted too long, or shortly after {@link decideSoon}
   */
  constructor(
    connection: ClientConnection,
    sinceMs: number,
    clock: Clock,
    silenceMs: number,
    decide: (suspect: SuspectConnection) => void,
  ) {
    this.connection = connection;
    this.sinceMs = sinceMs;
    this.clock = clock;
    this.decide = decide;
    const watch = (): IdleTimer =>
      new IdleTimer(clock, Math.max(0, connection.heardMs + silenceMs - clock.nowMs()), () => {
        if (connection.heardMs + silenceMs > clock.nowMs()) this.silenceTimer = watch();
        else decide(this);
      });
    this.silenceTimer = watch();
  }

  /** Whether a packet has arrived again. */
  get hasReceived(): boolean {
    return this.connection.heardMs > this.sinceMs;
  }

  /**
   * The peer has responded on a new connection. If it is the same process, it has also read what was sent on this one,
   * and will respond here shortly.
   */
  decideSoon(): void {
    this.soon ??= this.clock.setTimer(DECIDE_DELAY_MS, () => this.decide(this), { unref: true });
  }

  stop(): void {
    this.silenceTimer.stop();
    this.soon?.cancel();
  }
}

/** Longer than a typical round trip. Calls to a restarted process fail this much later. */
const DECIDE_DELAY_MS = 100;

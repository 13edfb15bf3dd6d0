/**
 * Rejects replayed datagrams. Each sending session numbers its datagrams, and the guard records which of the last 64
 * numbers have arrived (a sliding window as in RFC 4303, section 3.4.3), so reordering is tolerated.
 *
 * A session is evicted once its datagrams would be rejected as too old anyway. If a holder of the key opens more than
 * `sessionsMax` sessions, the least recently used one is evicted early. From then on, a datagram of an unknown session
 * must have been sent after the evicted session's last one arrived. New members are thus accepted, and replays are not.
 */
export class ReplayGuard {
  /** Least recently used first. */
  private readonly sessions = new Map<string, Window>();
  private readonly rememberMs: number;
  private readonly sessionsMax: number;
  /** The latest arrival time among the sessions that were evicted early. */
  private forgottenMs = Number.NEGATIVE_INFINITY;

  /**
   * `rememberMs` must be at least the span of the accepted timestamps, from the oldest to the newest. `sessionsMax`
   * bounds the memory.
   */
  constructor(rememberMs: number, sessionsMax: number) {
    this.rememberMs = rememberMs;
    this.sessionsMax = sessionsMax;
  }

  get size(): number {
    return this.sessions.size;
  }

  /**
   * Returns true once for each counter of a session. Returns false for a replay, for a counter before the window, and
   * for a datagram that an evicted session may have sent.
   *
   * @param sentMs the timestamp of the datagram, rounded down
   */
  accept(session: string, counter: number, wallMs: number, sentMs: number): boolean {
    const known = this.sessions.get(session);
    if (known === undefined && sentMs <= this.forgottenMs) return false;
    const window = known ?? new Window(counter - 1, wallMs);
    if (!window.accept(counter)) return false;
    window.lastMs = wallMs;
    if (known !== undefined) this.sessions.delete(session);
    this.sessions.set(session, window);
    this.forgetOld(wallMs);
    return true;
  }

  private forgetOld(wallMs: number): void {
    for (const [session, { lastMs }] of this.sessions) {
      const isOld = wallMs - lastMs > 2 * this.rememberMs;
      if (!isOld && this.sessions.size <= this.sessionsMax) return;
      if (!isOld) this.forgottenMs = Math.max(this.forgottenMs, lastMs);
      this.sessions.delete(session);
    }
  }
}

/**
 * The counters of one session that have arrived. Bit `i` of `high` and `low` together stands for the counter
 * `highest - i`.
 */
class Window {
  lastMs: number;
  private highest: number;
  private low = 0;
  private high = 0;

  constructor(highest: number, lastMs: number) {
    this.highest = highest;
    this.lastMs = lastMs;
  }

  accept(counter: number): boolean {
    if (counter > this.highest) {
      this.moveTo(counter);
      return true;
    }
    const age = this.highest - counter;
    if (age >= 64) return false;
    const bit = 1 << (age & 31);
    if (((age < 32 ? this.low : this.high) & bit) !== 0) return false;
    if (age < 32) this.low |= bit;
    else this.high |= bit;
    return true;
  }

  private moveTo(counter: number): void {
    const by = counter - this.highest;
    if (by >= 64) {
      this.high = 0;
      this.low = 0;
    } else if (by >= 32) {
      this.high = this.low << (by - 32);
      this.low = 0;
    } else {
      this.high = (this.high << by) | (this.low >>> (32 - by));
      this.low <<= by;
    }
    this.low |= 1;
    this.highest = counter;
  }
}

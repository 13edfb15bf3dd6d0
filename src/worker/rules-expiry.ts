import type { AccessControl } from '../access/index.js';
import { type Clock, processHealth, type Timer } from '../base/index.js';

/**
 * Lets a worker's access rules expire unless directors keep confirming them (`lease.staleRulesMsMax`).
 *
 * As with a lease, the time counts from the worker's request. Heartbeats do not count: they may have waited in a buffer, or come
 * from a director whose replica lags.
 */
export class RulesExpiry {
  private readonly control: AccessControl;
  private readonly clock: Clock;
  private readonly staleMsMax: number;
  private readonly refresh: () => void;
  private confirmedMs: number | undefined;
  private timers: Timer[] = [];

  /** @param refresh requests the rules again, and retries until {@link confirm} is called */
  constructor(control: AccessControl, clock: Clock, staleMsMax: number, refresh: () => void) {
    this.control = control;
    this.clock = clock;
    this.staleMsMax = staleMsMax;
    this.refresh = refresh;
  }

  /** The rules include all changes that were made before `requestedMs` on the lease clock, which also runs during a suspension. */
  confirm(requestedMs: number): void {
    if (requestedMs === this.confirmedMs) return;
    const { clock, control, staleMsMax } = this;
    const { leaseClock } = processHealth(clock);
    const dueMs = requestedMs + staleMsMax;
    const reason = `no director has confirmed the access rules for ${staleMsMax} ms (lease.staleRulesMsMax)`;
    this.confirmedMs = requestedMs;
    this.close();
    this.timers = [
      // The pause counts from the reply, so that slow directors get fewer requests.
      leaseClock.setTimerAt(leaseClock.nowMs() + REFRESH_RATIO * staleMsMax, this.refresh),
      leaseClock.setTimerAt(dueMs, () => control.setExpired(this, reason)),
    ];
    control.setExpired(this, dueMs > leaseClock.nowMs() ? undefined : reason);
  }

  close(): void {
    for (const timer of this.timers) timer.cancel();
  }
}

/** The worker outlasts every outage of the directors that is shorter than the rest of the limit. */
const REFRESH_RATIO = 0.1;

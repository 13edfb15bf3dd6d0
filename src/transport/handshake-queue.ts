import { type Clock, LIMITS, loopBudget, processHealth } from '../base/index.js';

/** Returns the queue of the event loop that uses this clock. All its sockets and both protocols share it. */
export function handshakeQueue(clock: Clock): HandshakeQueue {
  return queues.getOrInsertComputed(clock, () => new HandshakeQueue(clock));
}

/**
 * The inbound handshakes that have not started yet. They start at the end of an event-loop iteration and within a time
 * slice, so a server that is behind first serves its connections and continues the handshakes that it has.
 *
 * They start in order of arrival, which the fallback relies on: TCP cannot overtake QUIC at a slow server. The exception
 * is a handshake that has waited for half of its timeout. It yields to newer ones, or a long queue would only ever serve
 * clients that are about to give up.
 */
export class HandshakeQueue {
  private readonly clock: Clock;
  private readonly fresh = new Map<StartHandshake, { readonly addedMs: number; readonly staleMs: number }>();
  private readonly stale = new Set<StartHandshake>();
  private readonly backlogs = new Set<object>();
  private behindMs = Number.NEGATIVE_INFINITY;
  private isScheduled = false;

  constructor(clock: Clock) {
    this.clock = clock;
  }

  /**
   * Whether handshakes wait for this process rather than for their clients. They then get more time, because ending
   * one would waste the work done for it.
   */
  private get isSlow(): boolean {
    return this.isBehind || processHealth(this.clock).isStarved;
  }

  private get isBehind(): boolean {
    const [oldest] = this.fresh.values();
    const waitedMs = oldest === undefined ? 0 : this.clock.nowMs() - oldest.addedMs;
    return this.stale.size > 0 || waitedMs > LIMITS.handshakeGraceMs || this.hasDatagramBacklog;
  }

  /** Whether a QUIC handshake may have been delayed or dropped within the last `periodMs`. */
  wasBehind(periodMs: number): boolean {
    return this.isBehind || this.clock.nowMs() - this.behindMs < periodMs;
  }

  /** The timeout of inbound handshakes that currently applies, given the configured one. */
  timeoutMs(usualMs: number): number {
    return this.isSlow ? TIMEOUT_FACTOR * usualMs : usualMs;
  }

  /** The age at which an inbound handshake may currently be evicted by a new one. */
  graceMs(usualTimeoutMs: number): number {
    return this.isSlow ? usualTimeoutMs : LIMITS.handshakeGraceMs;
  }

  /** Whether a UDP socket has a standing queue. QUIC is then slower than TCP without being blocked. */
  get hasDatagramBacklog(): boolean {
    return this.backlogs.size > 0;
  }

  setBacklog(socket: object, isStanding: boolean): void {
    if (this.hasDatagramBacklog) this.behindMs = this.clock.nowMs();
    if (isStanding) this.backlogs.add(socket);
    else this.backlogs.delete(socket);
  }

  /** The caller limits how many handshakes it adds. */
  add(start: StartHandshake, timeoutMs: number): void {
    const addedMs = this.clock.nowMs();
    this.fresh.set(start, { addedMs, staleMs: addedMs + timeoutMs / 2 });
    this.schedule();
  }

  delete(start: StartHandshake): void {
    this.fresh.delete(start);
    this.stale.delete(start);
  }

  private schedule(): void {
    if (this.isScheduled) return;
    this.isScheduled = true;
    if (this.clock.defer === undefined) this.clock.setTimer(0, this.runSlice, { unref: true });
    else this.clock.defer(this.runSlice);
  }

  private readonly runSlice = (): void => {
    const { clock } = this;
    const budget = loopBudget(clock, 'data');
    const startMs = clock.nowMs();
    this.isScheduled = false;
    for (let start = this.next(); start !== undefined; start = this.next()) {
      this.delete(start);
      start();
      if (clock.nowMs() - startMs >= budget.sliceMs('handshakes')) break;
    }
    budget.spend('handshakes', clock.nowMs() - startMs);
    if (this.fresh.size + this.stale.size > 0) this.schedule();
  };

  private next(): StartHandshake | undefined {
    for (const [start, { staleMs }] of this.fresh) {
      if (this.clock.nowMs() < staleMs) return start;
      this.fresh.delete(start);
      this.stale.add(start);
    }
    const [oldest] = this.stale;
    return oldest;
  }
}

/** Must not throw. */
type StartHandshake = () => void;

const TIMEOUT_FACTOR = 3;

const queues = new WeakMap<Clock, HandshakeQueue>();

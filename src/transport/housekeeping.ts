import { type Clock, loopBudget, setLivenessTimer, type Timer } from '../base/index.js';

/**
 * Runs periodic maintenance on an endpoint's connections, while it has any. A connection whose peer has opened and
 * abandoned many streams can take 10 ms, and a peer can have many of those, so it yields between connections.
 */
export class Housekeeping<Connection> {
  private readonly clock: Clock;
  private readonly timers: EndpointTimers;
  private readonly intervalMs: number;
  private readonly connections: ReadonlySet<Connection>;
  private readonly run: (connection: Connection, nowMs: number) => void;
  private isDue = false;

  /** @param run maintains one connection; must not throw */
  constructor(
    clock: Clock,
    timers: EndpointTimers,
    intervalMs: number,
    connections: ReadonlySet<Connection>,
    run: (connection: Connection, nowMs: number) => void,
  ) {
    this.clock = clock;
    this.timers = timers;
    this.intervalMs = intervalMs;
    this.connections = connections;
    this.run = run;
  }

  /** Schedules the next pass. Call it when a connection is added. */
  schedule(): void {
    if (this.isDue) return;
    this.isDue = true;
    this.timers.after(this.intervalMs, () => this.runSlice([...this.connections]));
  }

  private runSlice(connections: readonly Connection[]): void {
    const budget = loopBudget(this.clock, 'data');
    const startMs = this.clock.nowMs();
    let done = 0;
    for (const connection of connections) {
      this.run(connection, this.clock.nowMs());
      done += 1;
      if (this.clock.nowMs() - startMs >= budget.sliceMs('housekeeping')) break;
    }
    budget.spend('housekeeping', this.clock.nowMs() - startMs);
    if (done < connections.length) {
      this.timers.after(0, () => this.runSlice(connections.slice(done)));
      return;
    }
    this.isDue = false;
    if (this.connections.size > 0) this.schedule();
  }
}

/** 25 % of the shortest timeout that housekeeping enforces, between 10 ms and 1 s. */
export function housekeepingIntervalMs(
  options: Readonly<Record<'idleTimeoutMs' | 'keepAliveMs' | 'handshakeTimeoutMs', number>>,
): number {
  const { idleTimeoutMs, keepAliveMs, handshakeTimeoutMs } = options;
  return Math.max(10, Math.min(1_000, Math.min(idleTimeoutMs, keepAliveMs || idleTimeoutMs, handshakeTimeoutMs) / 4));
}

/** The liveness timers of an endpoint. They are cancelled together. */
export class EndpointTimers {
  private readonly clock: Clock;
  private readonly timers = new Set<Timer>();
  private isCancelled = false;

  constructor(clock: Clock) {
    this.clock = clock;
  }

  /** Calls `run` every `intervalMs`. */
  every(intervalMs: number, run: () => void): void {
    this.after(intervalMs, () => {
      run();
      this.every(intervalMs, run);
    });
  }

  /** Calls `run` once. */
  after(delayMs: number, run: () => void): void {
    if (this.isCancelled) return;
    const timer = setLivenessTimer(this.clock, delayMs, () => {
      this.timers.delete(timer);
      run();
    });
    this.timers.add(timer);
  }

  /** Cancels all current and future timers. */
  cancel(): void {
    this.isCancelled = true;
    for (const timer of this.timers) timer.cancel();
    this.timers.clear();
  }
}

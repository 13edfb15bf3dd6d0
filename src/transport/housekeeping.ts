import { type Clock, loopBudget, READ_MS, STALL_MS, type Timer } from '../base/index.js';

/**
 * Looks after the connections of an endpoint at intervals, as long as there are some. A connection whose peer has opened and
 * left many streams can take 10 ms, and a peer can have many such connections, so other events get their turn in between.
 */
export class Housekeeping<Connection> {
  private readonly clock: Clock;
  private readonly timers: EndpointTimers;
  private readonly intervalMs: number;
  private readonly connections: ReadonlySet<Connection>;
  private readonly run: (connection: Connection, nowMs: number) => void;
  private isDue = false;

  /** @param run looks after one connection, and must not throw */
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

  /** There is a connection. */
  schedule(): void {
    if (this.isDue) return;
    this.isDue = true;
    const dueMs = this.clock.nowMs() + this.intervalMs;
    const keepHouse = (): void => this.runSome([...this.connections]);
    this.timers.after(this.intervalMs, () => {
      // After this process has stood still, it first reads what has arrived, before it judges any handshake.
      if (this.clock.nowMs() - dueMs > STALL_MS) this.timers.after(READ_MS, keepHouse);
      else keepHouse();
    });
  }

  private runSome(connections: readonly Connection[]): void {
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
      this.timers.after(0, () => this.runSome(connections.slice(done)));
      return;
    }
    this.isDue = false;
    if (this.connections.size > 0) this.schedule();
  }
}

/** The timers of an endpoint. They do not keep the process alive, and all of them end together. */
export class EndpointTimers {
  private readonly clock: Clock;
  private readonly timers = new Set<Timer>();
  private isCancelled = false;

  constructor(clock: Clock) {
    this.clock = clock;
  }

  /** Calls `run` after each interval. */
  every(intervalMs: number, run: () => void): void {
    this.after(intervalMs, () => {
      run();
      this.every(intervalMs, run);
    });
  }

  /** Calls `run` once. */
  after(delayMs: number, run: () => void): void {
    if (this.isCancelled) return;
    const timer = this.clock.setTimer(
      delayMs,
      () => {
        this.timers.delete(timer);
        run();
      },
      { unref: true },
    );
    this.timers.add(timer);
  }

  /** Nothing is called any more. */
  cancel(): void {
    this.isCancelled = true;
    for (const timer of this.timers) timer.cancel();
    this.timers.clear();
  }
}

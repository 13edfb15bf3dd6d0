import type { Clock, LoopBudget } from '../../base/index.js';
import { setImmediate } from '../../system/index.js';
import type { PeerQueue } from './socket/inbox.js';

/**
 * Polls each scheduled connection once at the end of an event-loop iteration (`setImmediate`), after
 * all datagrams and callbacks. Everything written in that iteration is thus sent together. With 64 calls in flight over
 * loopback, this is almost 4 times as fast as flushing in each microtask.
 */
export class RunQueue<Connection extends Runnable> {
  private readonly clock: Clock;
  private readonly budget: LoopBudget;
  private readonly run: (connection: Connection) => void;
  private readonly isSocketBlocked: () => boolean;
  private readonly isShortIteration: () => boolean;
  private current: Connection[] = [];
  private iteration = 0;
  /** Connections whose peers have used up their time slice. They run after the others. */
  private behind: Connection[] = [];
  private next: Connection[] = [];
  private blocked: Connection[] = [];
  private isScheduled = false;

  /** @param isShortIteration whether connections that are behind must wait for a later event-loop iteration */
  constructor(
    clock: Clock,
    budget: LoopBudget,
    run: (connection: Connection) => void,
    isSocketBlocked: () => boolean,
    isShortIteration: () => boolean,
  ) {
    this.clock = clock;
    this.budget = budget;
    this.run = run;
    this.isSocketBlocked = isSocketBlocked;
    this.isShortIteration = isShortIteration;
  }

  add(connection: Connection): void {
    if (connection.scheduled) return;
    connection.scheduled = true;
    if (connection.isBehind) this.behind.push(connection);
    else this.next.push(connection);
    this.scheduleIteration();
  }

  /** Schedules a connection for when the socket's send buffer has space. */
  addBlocked(connection: Connection): void {
    this.blocked.push(connection);
    if (this.blocked.length === 1) this.clock.setTimer(RETRY_MS, this.retryBlocked, { unref: true });
  }

  readonly runIteration = (): void => {
    this.isScheduled = false;
    const iteration = this.next;
    this.next = this.current;
    this.current = iteration;
    const behind = this.behind.length;
    this.iteration += 1;
    let startMs = this.clock.nowMs();
    for (const connection of iteration) {
      const { peerQueue: peer } = connection;
      if (peer.sendIteration !== this.iteration) {
        peer.sendIteration = this.iteration;
        peer.sendMs = 0;
      }
      if (peer.sendMs >= this.budget.sliceMs('peerConnections')) {
        this.behind.push(connection);
        continue;
      }
      this.runOne(connection);
      const endMs = this.clock.nowMs();
      peer.sendMs += endMs - startMs;
      this.budget.spend('peerConnections', endMs - startMs);
      startMs = endMs;
    }
    iteration.length = 0;
    if (behind > 0 && !this.isShortIteration()) this.runBehind(behind);
    else if (this.behind.length > 0) this.scheduleIteration();
  };

  /**
   * Runs connections that are behind for one read time slice, but at least one of them. The event loop thus returns to
   * other peers' datagrams quickly, however many connections keep it busy.
   *
   * @param length how many were behind before this iteration; those that fell behind during it have had their share
   */
  private runBehind(length: number): void {
    const { clock, behind } = this;
    const startMs = clock.nowMs();
    const endMs = startMs + this.budget.sliceMs('streamReads');
    let count = 0;
    do {
      this.runOne(behind[count]);
      count += 1;
    } while (count < length && clock.nowMs() < endMs);
    this.budget.spend('peerConnections', clock.nowMs() - startMs);
    behind.splice(0, count);
    if (behind.length > 0) this.scheduleIteration();
  }

  private runOne(connection: Connection | undefined): void {
    if (connection === undefined) return;
    connection.scheduled = false;
    this.run(connection);
  }

  private scheduleIteration(): void {
    if (this.isScheduled) return;
    this.isScheduled = true;
    setImmediate(this.runIteration);
  }

  private readonly retryBlocked = (): void => {
    if (this.isSocketBlocked()) {
      this.clock.setTimer(RETRY_MS, this.retryBlocked, { unref: true });
      return;
    }
    const { blocked } = this;
    this.blocked = [];
    for (const connection of blocked) this.add(connection);
  };
}

/** What the queue needs from a connection. */
export interface Runnable {
  /** Whether the connection is in the queue. Only the queue sets it. */
  scheduled: boolean;
  /** Whether its last poll ended with data left to read. */
  readonly isBehind: boolean;
  readonly peerQueue: PeerQueue;
}

const RETRY_MS = 1;

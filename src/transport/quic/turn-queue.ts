import type { Clock, LoopBudget } from '../../base/index.js';
import type { InboxPlace } from './socket/inbox.js';

/**
 * Gives each scheduled connection one turn (`runTurn`) at the end of an event-loop iteration (`setImmediate`), after
 * all datagrams and callbacks. Everything written in that iteration is thus sent together. With 64 calls in flight over
 * loopback, this is almost 4 times as fast as flushing in each microtask.
 */
export class TurnQueue<Connection extends Queued> {
  private readonly clock: Clock;
  private readonly budget: LoopBudget;
  private readonly run: (connection: Connection) => void;
  private readonly isSocketBlocked: () => boolean;
  private readonly isShortTurn: () => boolean;
  private current: Connection[] = [];
  private turn = 0;
  /** Connections whose peers have used up their time slice. They run after the others. */
  private behind: Connection[] = [];
  private next: Connection[] = [];
  private blocked: Connection[] = [];
  private isScheduled = false;

  /** @param isShortTurn whether connections that are behind must wait for a later event-loop iteration */
  constructor(
    clock: Clock,
    budget: LoopBudget,
    run: (connection: Connection) => void,
    isSocketBlocked: () => boolean,
    isShortTurn: () => boolean,
  ) {
    this.clock = clock;
    this.budget = budget;
    this.run = run;
    this.isSocketBlocked = isSocketBlocked;
    this.isShortTurn = isShortTurn;
  }

  add(connection: Connection): void {
    if (connection.scheduled) return;
    connection.scheduled = true;
    if (connection.isBehind) this.behind.push(connection);
    else this.next.push(connection);
    this.scheduleTurn();
  }

  /** Schedules a connection for when the socket's send buffer has space. */
  addBlocked(connection: Connection): void {
    this.blocked.push(connection);
    if (this.blocked.length === 1) this.clock.setTimer(RETRY_MS, this.retryBlocked, { unref: true });
  }

  readonly runTurn = (): void => {
    this.isScheduled = false;
    const turn = this.next;
    this.next = this.current;
    this.current = turn;
    const behind = this.behind.length;
    this.turn += 1;
    let startMs = this.clock.nowMs();
    for (const connection of turn) {
      const { inboxPlace: place } = connection;
      if (place.sendTurn !== this.turn) {
        place.sendTurn = this.turn;
        place.sendMs = 0;
      }
      if (place.sendMs >= this.budget.sliceMs('peerConnections')) {
        this.behind.push(connection);
        continue;
      }
      this.runOne(connection);
      const endMs = this.clock.nowMs();
      place.sendMs += endMs - startMs;
      this.budget.spend('peerConnections', endMs - startMs);
      startMs = endMs;
    }
    turn.length = 0;
    if (behind > 0 && !this.isShortTurn()) this.runBehind(behind);
    else if (this.behind.length > 0) this.scheduleTurn();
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
    if (behind.length > 0) this.scheduleTurn();
  }

  private runOne(connection: Connection | undefined): void {
    if (connection === undefined) return;
    connection.scheduled = false;
    this.run(connection);
  }

  private scheduleTurn(): void {
    if (this.isScheduled) return;
    this.isScheduled = true;
    setImmediate(this.runTurn);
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
export interface Queued {
  /** Whether the connection is in the queue. Only the queue sets it. */
  scheduled: boolean;
  /** Whether its last turn ended with data left to read. */
  readonly isBehind: boolean;
  readonly inboxPlace: InboxPlace;
}

const RETRY_MS = 1;

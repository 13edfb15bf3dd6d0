import { Denque } from '../../../base/index.js';
import type { LeaderView } from '../../backend.js';

export interface OrderedWrite {
  /** Increases in the order in which writes are made. */
  readonly position: number;
  /** The write has stopped waiting. */
  readonly ended: boolean;
}

/**
 * Decides which write is sent next, so that none overtakes an earlier one. The store applies writes as they arrive, so those in
 * flight must all take the same route. After a failed attempt or a change of director, nothing is sent until the other attempts
 * have ended too. The failed writes then go first, in their original order.
 */
export class WriteOrder<Write extends OrderedWrite> {
  private readonly backend: LeaderView;
  private readonly unsent = new Denque<Write>();
  /** The writes to retry. Once they are sorted, the oldest is last. */
  private readonly failed: Write[] = [];
  private isSorted = true;
  private inFlight = 0;
  /** Where the in-flight attempts were sent. */
  private director: string | undefined;
  private isInterrupted = false;

  constructor(backend: LeaderView) {
    this.backend = backend;
  }

  /** Whether a write that is sent now stays behind all those in flight. */
  get maySend(): boolean {
    return this.inFlight === 0 || (!this.isInterrupted && this.director === this.backend.leader);
  }

  push(write: Write): void {
    this.dropEnded();
    this.unsent.push(write);
  }

  /** Takes back a write whose attempt has failed. */
  putBack(write: Write): void {
    this.failed.push(write);
    this.isSorted = false;
    this.interrupt();
  }

  /** Sends nothing until the in-flight attempts have ended, because they are likely to fail. */
  interrupt(): void {
    this.isInterrupted = true;
  }

  /** The oldest waiting write. */
  peek(): Write | undefined {
    const { failed, unsent } = this;
    if (!this.isSorted) failed.sort((a, b) => b.position - a.position);
    this.isSorted = true;
    this.dropEnded();
    return failed.at(-1) ?? unsent.peekFront();
  }

  /** Removes the write that {@link peek} has returned. */
  shift(): void {
    if (this.failed.length > 0) this.failed.pop();
    else this.unsent.shift();
  }

  onAttemptStart(): void {
    this.inFlight += 1;
    this.director = this.backend.leader;
    this.isInterrupted = false;
  }

  onAttemptEnd(): void {
    this.inFlight -= 1;
  }

  private dropEnded(): void {
    while (this.failed.at(-1)?.ended) this.failed.pop();
    while (this.unsent.peekFront()?.ended) this.unsent.shift();
  }
}

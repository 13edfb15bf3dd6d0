import { type Clock, setLivenessTimer } from '../../base/index.js';
import type { Claims } from './claims.js';
import type { Journal } from './journal.js';
import type { WorkerLink } from './worker-link.js';

/** Takes back the claims in the outbox of a worker whose poll is overdue. It has never seen them, so any job may start elsewhere. */
export class UnsentClaims {
  private readonly clock: Clock;
  private readonly journal: Journal;
  private readonly claims: Claims;
  private readonly ended: AbortSignal;
  private readonly onReturned: () => void;
  private readonly watched = new Set<WorkerLink>();

  /** @param onReturned called when jobs are waiting again */
  constructor(clock: Clock, journal: Journal, claims: Claims, ended: AbortSignal, onReturned: () => void) {
    this.clock = clock;
    this.journal = journal;
    this.claims = claims;
    this.ended = ended;
    this.onReturned = onReturned;
  }

  /** Watches a link until its outbox is empty. */
  watch(link: WorkerLink): void {
    if (this.watched.has(link)) return;
    this.watched.add(link);
    const delayMs = Math.max(1, link.polls.timeLeftMs(this.clock.nowMs()));
    setLivenessTimer(this.clock, delayMs, () => this.check(link));
  }

  private check(link: WorkerLink): void {
    this.watched.delete(link);
    if (link.outbox.size === 0 || this.ended.aborted) return;
    // Once the store has space again, the claims end with the worker's silence.
    if (this.journal.outOfSpace !== undefined) return;
    if (!link.polls.isOverdue(this.clock.nowMs())) {
      this.watch(link);
      return;
    }
    for (const claim of link.outbox) this.claims.end(claim, { type: 'undelivered' });
    this.onReturned();
  }
}

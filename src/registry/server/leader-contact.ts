import { type Clock, Listeners, setLivenessTimer, type Timer } from '../../base/index.js';
import type { LeadershipView, ReplicatedGroup } from '../../raft/index.js';

export interface LeaderContactDependencies {
  readonly group: Pick<ReplicatedGroup, 'leadership' | 'onLeadership'>;
  readonly clock: Clock;
  /** After how many milliseconds without a known leader contact counts as lost. Choose several election timeouts. */
  readonly graceMs: number;
}

/**
 * Watches whether this director is in contact with the leader. A director that is cut off for long has an outdated copy
 * of the metadata, so it sends its clients and workers to other directors.
 */
export class LeaderContact {
  readonly graceMs: number;
  private readonly clock: Clock;
  private readonly stopListening: () => void;
  private readonly listeners = new Listeners();
  private timer: Timer | undefined;
  private isLost = false;

  constructor({ group, clock, graceMs }: LeaderContactDependencies) {
    this.graceMs = graceMs;
    this.clock = clock;
    this.stopListening = group.onLeadership((view) => this.onLeadership(view));
    this.onLeadership(group.leadership);
  }

  get lost(): boolean {
    return this.isLost;
  }

  /** Calls `listener` whenever contact is lost. Returns a function that removes it. */
  onLost(listener: () => void): () => void {
    return this.listeners.add(listener);
  }

  close(): void {
    this.stopListening();
    this.timer?.cancel();
    this.listeners.clear();
  }

  private onLeadership({ leader }: LeadershipView): void {
    if (leader !== undefined) {
      this.timer?.cancel();
      this.timer = undefined;
      this.isLost = false;
    } else if (!this.isLost) {
      this.timer ??= setLivenessTimer(this.clock, this.graceMs, () => this.onGraceOver());
    }
  }

  private onGraceOver(): void {
    this.timer = undefined;
    this.isLost = true;
    this.listeners.emit();
  }
}

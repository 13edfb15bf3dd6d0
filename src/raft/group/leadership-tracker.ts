import { Listeners, type Logger, type NodeId } from '../../base/index.js';
import type { MemberId, Term } from '../log-entry.js';
import type { LeadershipView } from '../replicated-group.js';

/** Tracks the group's current leader and notifies listeners of changes. */
export class LeadershipTracker {
  view: LeadershipView = { term: 0 as Term, leader: undefined, isLeading: false };
  /** The member id of the leader. */
  leaderId: MemberId | undefined;
  /** Whether this member is the leader. `view.isLeading` becomes true later, when the state machine has caught up. */
  isLeader = false;
  private readonly logger: Logger;
  private readonly listeners = new Listeners();

  constructor(logger: Logger) {
    this.logger = logger;
  }

  /** Calls `listener` after each change. What it throws is logged. Returns a function that removes it. */
  onChange(listener: (view: LeadershipView) => void): () => void {
    return this.listeners.add(() => {
      try {
        listener(this.view);
      } catch (error) {
        this.logger.error({ error: String(error) }, 'a leadership listener threw');
      }
    });
  }

  /** Sets the view, and calls the listeners if it has changed. */
  set(term: Term, leader: NodeId | undefined, isLeading: boolean): void {
    const { view } = this;
    if (view.term === term && view.leader === leader && view.isLeading === isLeading) return;
    this.view = { term, leader, isLeading };
    this.listeners.emit();
  }
}

import type { Logger, NodeId } from '../../base/index.js';
import type { RaftEvent, StepDownReason } from '../core/effects.js';
import type { RaftMessage } from '../core/message.js';
import type { GroupId } from '../replicated-group.js';
import type { LeadershipCounts, SuccessionReason } from './counters.js';
import type { HandoverNote } from './network.js';

/**
 * Writes one log line for each change of leadership, with its reason, so that an operator can follow it at every director. It
 * also counts them.
 */
export class LeadershipLog {
  private readonly logger: Logger;
  private readonly group: GroupId;
  private leader: NodeId | undefined;
  /** Why the group needs a new leader. */
  private cause: { readonly reason: SuccessionReason; readonly text: string } | undefined;
  /** The target of the leadership transfer, if known. */
  private successor: NodeId | undefined;
  /** Why this director transfers leadership. */
  private ownReason: string | undefined;
  /** Why this director last stepped down. */
  private lastReason: string | undefined;
  /** The last reason that another director gave for transferring leadership to this one. */
  private note: (HandoverNote & { readonly from: NodeId }) | undefined;
  private readonly counts: LeadershipCounts;

  constructor(logger: Logger, group: GroupId, counts: LeadershipCounts) {
    this.logger = logger;
    this.group = group;
    this.counts = counts;
  }

  /** Why this director asks another one to take over. It may have stepped down already. */
  get handoverReason(): string | undefined {
    return this.ownReason ?? this.lastReason;
  }

  onNote(from: NodeId, note: HandoverNote): void {
    this.note = { ...note, from };
  }

  /** A leader has asked this director to take over, or another director that was asked requests this one's vote. */
  onRequest(from: NodeId, message: RaftMessage & { type: 'timeoutNow' | 'voteRequest' }): void {
    if (message.type === 'timeoutNow') {
      const { note } = this;
      this.cause = handover(from, note?.from === from && note.term === message.term ? note.why : undefined);
    } else if (message.isTransfer && this.leader !== undefined) {
      this.successor = from;
      this.cause = handover(this.leader);
    }
  }

  /** This director is the leader and starts a leadership transfer. */
  handsOver(why: string): void {
    this.ownReason = why;
  }

  transferAborted(to: NodeId | undefined): void {
    this.ownReason = undefined;
    const message = `director ${to} did not take over within an election timeout: this director remains the leader`;
    this.logger.warn({ group: this.group, to }, message);
  }

  becameLeader(term: number): void {
    this.counts.won[this.cause?.reason ?? 'start'] += 1;
    const why = this.takeCause();
    this.logger.info({ group: this.group, term }, `this director leads the group${why}`);
  }

  leavesFullDisk(to: NodeId | undefined): void {
    this.ownReason = 'its disk is full';
    this.logger.warn(
      { group: this.group, to },
      `the disk of this director is full, so it transfers leadership to ${to}: free space here`,
    );
  }

  /**
   * @param by the director that knows a newer term
   * @param stalledMs duration of a recent pause of this process; 0 if there was none
   */
  steppedDown(event: RaftEvent & { type: 'steppedDown' }, by: NodeId | undefined, stalledMs: number): void {
    const { term, reason, forMs = 0 } = event;
    const { ownReason } = this;
    this.leader = undefined;
    this.ownReason = undefined;
    const isHandover = reason === 'newerTerm' && ownReason !== undefined;
    this.counts.lost[isHandover ? 'handover' : reason] += 1;
    const why = isHandover ? `${by} has taken over, because ${ownReason}` : STEP_DOWN[reason](Math.round(forMs), by);
    this.lastReason = why;
    const message = `this director stepped down as leader: ${why}${stallText(stalledMs)}`;
    this.logger[isHandover ? 'info' : 'warn']({ group: this.group, term, reason }, message);
  }

  /**
   * @param self whether this director is the new leader, which `becameLeader` logs
   * @param silentMs time since the last message from the previous leader
   * @param stalledMs duration of a recent pause of this process; 0 if there was none
   */
  leaderChanged(
    { term }: RaftEvent & { type: 'leaderChanged' },
    leader: NodeId | undefined,
    self: boolean,
    silentMs: number,
    stalledMs: number,
  ): void {
    const { group, leader: previous, successor } = this;
    this.leader = leader;
    if (self) return;
    if (leader !== undefined) {
      const why = this.takeCause();
      this.logger.info({ group, term, leader }, `director ${leader} leads the group${leader === successor ? why : ''}`);
    } else if (previous !== undefined && this.cause === undefined) {
      const forMs = Math.round(silentMs);
      this.cause = { reason: 'silence', text: `no message was received from ${previous} for ${forMs} ms` };
      this.logger.info(
        { group, term, leader: previous, silentMs: forMs },
        `no leader is known; the last message from ${previous} arrived ${forMs} ms ago${stallText(stalledMs)}`,
      );
    }
  }

  private takeCause(): string {
    const { cause } = this;
    this.cause = undefined;
    this.successor = undefined;
    return cause === undefined ? '' : `: ${cause.text}`;
  }
}

function handover(by: NodeId, why?: string): { readonly reason: 'handover'; readonly text: string } {
  return { reason: 'handover', text: `${by} transferred leadership${why === undefined ? '' : `, because ${why}`}` };
}

function stallText(stalledMs: number): string {
  return stalledMs === 0 ? '' : ` (this process was paused for ${Math.round(stalledMs)} ms)`;
}

const STEP_DOWN: Readonly<Record<StepDownReason, (forMs: number, by: NodeId | undefined) => string>> = {
  newerTerm: (_forMs, by) => `director ${by} was elected or is requesting votes`,
  quorumLost: (forMs) => `too few voters answered for ${forMs} ms`,
  diskStalled: (forMs) => `its disk has not finished a write for ${forMs} ms (raft.diskStallMs)`,
  removed: () => 'it was removed from the group',
};

import { LatencyHistogram } from '../../base/index.js';
import type { StepDownReason } from '../core/effects.js';
import type { RaftStatus } from '../core/status.js';
import type { LogIndex } from '../log-entry.js';

/**
 * Counts since the start of the group. The mean number of commands in a batch is `commands / batches`. The field names
 * are public, as metrics and in the status.
 */
export class GroupCounters {
  /** Entries of all types that this member has applied. */
  entries = 0;
  /** Commands that this member has applied, and their bytes. */
  commandsApplied = 0;
  bytesApplied = 0;
  /** Entries with commands that this member has proposed, the commands in them, and their bytes. */
  batches = 0;
  commands = 0;
  bytes = 0;
  /**
   * Why the entries were proposed: nothing was in flight, the size threshold was reached, one of them was urgent, or
   * one had waited for the time threshold. The last count is that of entries with commands of low priority.
   */
  batchesAtOnce = 0;
  batchesFull = 0;
  batchesUrgent = 0;
  batchesLate = 0;
  batchesLow = 0;
  /** Commands that were rejected, and those whose outcome was not known in time. */
  refused = 0;
  unknown = 0;
  /** Commands that were forwarded to the leader. */
  forwarded = 0;
  /** How often this member became the leader, and how often it stepped down. */
  elections = 0;
  stepDowns = 0;
  snapshotsTaken = 0;
  snapshotsSent = 0;
  snapshotsInstalled = 0;
  /** Read barriers, and the confirmations by the leader that they shared. */
  reads = 0;
  readBatches = 0;
  /**
   * Why the confirmations were requested: none was in flight, the size threshold was reached, or a read had waited for
   * the time threshold.
   */
  readBatchesAtOnce = 0;
  readBatchesFull = 0;
  readBatchesLate = 0;
  messagesIn = 0;
  messagesOut = 0;
  /** Messages that no correct member sends. */
  violations = 0;
  /** Engine runs. All inputs of one event-loop iteration share one run. */
  turns = 0;
}

/**
 * Why a group needed a new leader: the previous one transferred leadership or went silent, or this process knew none.
 */
export type SuccessionReason = 'handover' | 'silence' | 'start';

/** Changes of leadership since the start of the group, by their reasons. */
export interface LeadershipCounts {
  /** How often this member became the leader. */
  readonly won: Record<SuccessionReason, number>;
  /** How often it stepped down. */
  readonly lost: Record<StepDownReason | 'handover', number>;
}

export function newLeadershipCounts(): LeadershipCounts {
  return {
    won: { handover: 0, silence: 0, start: 0 },
    lost: { handover: 0, newerTerm: 0, quorumLost: 0, diskStalled: 0, removed: 0 },
  };
}

/** The status of the core and of the engine around it. */
export interface RaftGroupStatus extends RaftStatus {
  /** See `LeadershipView.isLeading`. */
  readonly isLeading: boolean;
  /** The last entry that the state machine has applied. (`applied` is the last one that was handed to it.) */
  readonly appliedIndex: LogIndex;
  /** The number of entries that are not on this node's disk yet. With `memFirst`, a crash would lose them. */
  readonly durableLag: number;
  /** Commands that have not been proposed yet, and those whose entry has not been applied yet. */
  readonly queuedProposals: number;
  readonly pendingProposals: number;
  readonly pendingReads: number;
  /** The index of the newest snapshot; 0 when there is none. */
  readonly snapshotIndex: LogIndex;
  readonly isDiskFull: boolean;
}

/** Latency histograms of a group. */
export class GroupDurations {
  /** From passing a write to the log store until it was on the disk. */
  readonly write = new LatencyHistogram();
  /** From submitting a command until its entry was committed and next to be applied. */
  readonly commit = new LatencyHistogram();
  /** From submitting a command until its reply: writing, replicating and applying. The first command of an entry counts. */
  readonly proposal = new LatencyHistogram();
  /** From submitting the first command of an entry until the entry was proposed. */
  readonly queue = new LatencyHistogram();
  /** Applying entries to the state machine, until the engine yielded. */
  readonly apply = new LatencyHistogram();
  readonly snapshot = new LatencyHistogram();
  /** The number of commands in each proposed entry. The histogram counts whole microseconds, which stand for commands. */
  readonly batchCommands = new LatencyHistogram();
}

import type { NodeId, Prng } from '../../../src/base/index.js';
import type { RaftEvent } from '../../../src/raft/core/effects.js';
import type { InstallSnapshot, RaftMessage } from '../../../src/raft/core/message.js';
import type { RaftOptions } from '../../../src/raft/core/options.js';
import type { SafetyRules } from '../../../src/raft/core/safety-rules.js';
import type { MemberId, ProposeOptions } from '../../../src/raft/index.js';
import type { SimChecks } from './sim-checks.js';
import type { SimCounts } from './sim-counts.js';
import type { SimEvents } from './sim-events.js';
import type { Answer, Question } from './sim-requests.js';
import type { SimShape } from './sim-shape.js';

/** Deliberate bugs in the code around the core, to show that the checks detect them. */
export interface DriverFaults {
  /** Reports a write as durable before the disk does. */
  readonly acknowledgesEarly?: boolean;
  /** A restart finds no vote. */
  readonly forgetsVote?: boolean;
  /** The state machine does not deduplicate commands. */
  readonly skipsDeduplication?: boolean;
  /** Answers linearizable reads immediately from its local state. */
  readonly readsLocally?: boolean;
  /** A quiesced group does not wake up when a process is silent. */
  readonly sleepsOn?: boolean;
  /** The election timeout also runs while a term or a vote is being written, and pre-votes are answered then. */
  readonly rushesElections?: boolean;
}

/** What a member sees of the world it runs in. */
export interface SimHost {
  readonly random: Prng;
  readonly events: SimEvents;
  readonly options: RaftOptions;
  readonly shape: SimShape;
  readonly faults: DriverFaults;
  readonly rules: Partial<SafetyRules>;
  readonly checks: SimChecks;
  readonly counts: SimCounts;
  diskDelayMs(): number;
  send(from: MemberId, message: RaftMessage): void;
  /** Sends a liveness signal to the processes of all other members. */
  sendNodeHeartbeat(from: MemberId, epoch: number): void;
  /** Members run the production driver. */
  readonly hasGroups: boolean;
  /** Transfers a snapshot, and reports the outcome to the sender's core. */
  sendSnapshot(from: MemberId, message: InstallSnapshot): void;
  /** Transfers a snapshot, and returns whether it arrived. */
  moveSnapshot(from: MemberId, message: InstallSnapshot): Promise<boolean>;
  /** A driver's forwarded command. */
  forwardCommand(from: MemberId, to: NodeId, command: Uint8Array, options: ProposeOptions): Promise<Uint8Array>;
  /** The machine of a member. */
  nodeOf(member: MemberId): string;
  membersOn(node: string): MemberId[];
  /** Forwards a client request to the leader. */
  forward(from: MemberId, to: MemberId, question: Question, answer: (answer: Answer) => void): void;
  heard(member: MemberId, event: RaftEvent): void;
  /** The member's disk failed: its process exits and restarts later. */
  diskFailed(member: MemberId): void;
  /** The member refuses to start from a damaged disk. */
  lost(member: MemberId): void;
}

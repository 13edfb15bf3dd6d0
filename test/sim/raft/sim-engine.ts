import type { Prng, RpcError } from '../../../src/base/index.js';
import type { Restored } from '../../../src/raft/core/effects.js';
import type { RaftMessage } from '../../../src/raft/core/message.js';
import type { RaftCore } from '../../../src/raft/core/raft-core.js';
import type { MemberId } from '../../../src/raft/index.js';
import type { SimHost } from './sim-host.js';
import type { SimProcess } from './sim-process.js';
import type { Answer, Question } from './sim-requests.js';
import type { SimStorage } from './sim-storage.js';

/** The driver of a core for one incarnation of a member. Recreated at every start. */
export interface SimEngine {
  readonly core: RaftCore;
  /** What its state machine has applied. */
  readonly appliedIndex: number;
  stateHash(): string;
  receive(from: MemberId, message: RaftMessage): void;
  /** Receives a liveness signal from another member's process. */
  alive(from: MemberId, epoch: number): void;
  ask(question: Question, answer: (answer: Answer) => void): void;
  /** Handles a command that another driver forwarded, and returns its result or error. */
  proposeHere(command: Uint8Array, settle: (settled: Uint8Array | RpcError) => void): void;
  /**
   * Proposes a filler command, which belongs to no client. False if this member is not the leader. The caller must
   * pump.
   */
  propose(): boolean;
  /** Takes a snapshot and compacts the log. */
  snapshot(keep: number): void;
  /** Executes the core's pending effects after an input. */
  pump(): void;
}

/** The environment of an engine. */
export interface EngineParts {
  readonly id: MemberId;
  readonly node: string;
  readonly host: SimHost;
  readonly process: SimProcess;
  readonly storage: SimStorage;
  /** Differs between incarnations. */
  readonly random: Prng;
  /** What a bootstrap member stores before its first start. */
  readonly initialState: Restored | undefined;
  /** The member's own monotonic clock, which runs at its own rate. */
  nowMs(): number;
  /** World time until the member's clock reaches `localMs`. */
  worldMsUntil(localMs: number): number;
  /** Whether the process is still running. */
  isAlive(): boolean;
  /** Reports a disk failure, which ends the process. */
  fail(): void;
}

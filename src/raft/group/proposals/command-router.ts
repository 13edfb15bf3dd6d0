import { abortError, isTransient, type NodeId, type RetryExceptions, RpcError } from '../../../base/index.js';
import type { CommandSettle, LeadershipView, ProposeOptions } from '../../replicated-group.js';
import type { GroupCounters } from '../counters.js';
import type { LeadershipTracker } from '../leadership-tracker.js';
import type { RaftGroupParts } from '../parts.js';
import { costOf } from './command-queue.js';

export interface RouterParts extends Pick<RaftGroupParts, 'id' | 'node' | 'network' | 'clock' | 'options'> {
  readonly tracker: LeadershipTracker;
  readonly counters: GroupCounters;
  /** Submits a command to the proposer of this member. */
  submit(command: Uint8Array, options: ProposeOptions | undefined, settle: CommandSettle): void;
  /** The error of all commands after the group has ended; `undefined` before. */
  ended(): RpcError | undefined;
}

/**
 * Sends each command to the leader, which may be this member or another node. A command that was certainly not executed
 * is retried at the current leader until it times out. A command that may have been executed is not retried.
 */
export class CommandRouter {
  private readonly parts: RouterParts;
  /** The bytes of commands that were forwarded or wait for a leader. */
  private forwardedBytes = 0;
  private readonly forwarded = new ForwardedCommands();
  /** In the order of their arrival, which is the order in which they are sent to a new leader. */
  private readonly routed = new Set<RoutedCommand>();

  constructor(parts: RouterParts) {
    this.parts = parts;
    parts.tracker.onChange((view) => {
      this.forwarded.onLeadership(view);
      for (const { wake } of this.routed) wake?.();
    });
  }

  /** Proposes a command at this member only. */
  proposeHere(command: Uint8Array, options: ProposeOptions | undefined): Promise<Uint8Array> {
    return new Promise((resolve, reject) => this.parts.submit(command, options, { resolve, reject }));
  }

  /** Proposes a command at the leader. */
  propose(command: Uint8Array, options: ProposeOptions | undefined): Promise<Uint8Array> {
    const { tracker, clock, options: settings } = this.parts;
    const deadlineMs = clock.nowMs() + (options?.timeoutMs ?? settings.proposeTimeoutMs);
    if (!tracker.isLeader) return this.forward(command, options, deadlineMs);
    return new Promise((resolve, reject) => {
      const retry = (error: RpcError) => this.retryElsewhere(error, command, options, deadlineMs).then(resolve, reject);
      this.parts.submit(command, options, { resolve, reject: retry });
    });
  }

  /** This member was the leader and has rejected the command, which the next leader may accept. */
  private async retryElsewhere(
    error: RpcError,
    command: Uint8Array,
    options: ProposeOptions | undefined,
    deadlineMs: number,
  ): Promise<Uint8Array> {
    this.assertRetryable(error, deadlineMs);
    return this.forward(command, options, deadlineMs);
  }

  private async forward(
    command: Uint8Array,
    options: ProposeOptions | undefined,
    deadlineMs: number,
  ): Promise<Uint8Array> {
    const cost = costOf({ bytes: command });
    this.checkCapacity(command, cost, options);
    this.forwardedBytes += cost;
    const routed: RoutedCommand = { wake: undefined };
    this.routed.add(routed);
    try {
      for (;;) {
        try {
          return await this.attempt(command, options, deadlineMs);
        } catch (error) {
          this.assertRetryable(error, deadlineMs);
        }
        await this.leaderChange(routed, Math.min(RETRY_MS, deadlineMs - this.parts.clock.nowMs()));
        if (options?.caller?.signal?.aborted === true) throw abortError(options.caller.signal, false);
      }
    } finally {
      this.forwardedBytes -= cost;
      this.routed.delete(routed);
    }
  }

  private checkCapacity(command: Uint8Array, cost: number, options: ProposeOptions | undefined): void {
    const { commandBytesMax, queueBytesMax } = this.parts.options;
    if (command.length > commandBytesMax) {
      throw RpcError.of(
        'KV_TOO_LARGE',
        `the command has ${command.length} bytes; at most ${commandBytesMax} are allowed`,
      );
    }
    if (this.forwardedBytes + cost > queueBytesMax && options?.priority !== 'urgent') {
      throw RpcError.of(
        'PROPOSALS_FULL',
        `${this.forwardedBytes} bytes of commands are already waiting for the leader`,
      );
    }
  }

  private attempt(command: Uint8Array, options: ProposeOptions | undefined, deadlineMs: number): Promise<Uint8Array> {
    const { id, node, tracker, clock, counters, network } = this.parts;
    const ended = this.parts.ended();
    if (ended !== undefined) throw ended;
    const timeoutMs = Math.max(1, deadlineMs - clock.nowMs());
    const left: ProposeOptions = options === undefined ? { timeoutMs } : { ...options, timeoutMs };
    if (tracker.isLeader) return this.proposeHere(command, left);
    const { leader } = tracker.view;
    if (leader === undefined || leader === node) throw RpcError.of('NO_LEADER', 'no leader is known');
    counters.forwarded += 1;
    return this.forwarded.answerOf(leader, network.forward(leader, id, command, left));
  }

  /** Throws unless the command may be retried. */
  private assertRetryable(error: unknown, deadlineMs: number): void {
    if (!(error instanceof RpcError) || error.maybeExecuted || !isTransient(error, AT_LEADER)) throw error;
    if (this.parts.clock.nowMs() >= deadlineMs)
      throw RpcError.of('NO_LEADER', `no leader accepted the command in time: ${error.message}`);
  }

  /** Resolves when the leader has changed, or after `timeoutMs`. */
  private leaderChange(routed: RoutedCommand, timeoutMs: number): Promise<void> {
    return new Promise((resolve) => {
      routed.wake = () => {
        routed.wake = undefined;
        timer.cancel();
        resolve();
      };
      const timer = this.parts.clock.setTimer(Math.max(0, timeoutMs), routed.wake, { unref: true });
    });
  }
}

interface RoutedCommand {
  /** Set while the command waits for its next attempt. */
  wake: (() => void) | undefined;
}

/**
 * `GROUP_UNKNOWN` comes from a former leader that was restarted without the group in its options; another member will
 * lead. Overload and a lost entry are reported to the caller, who decides whether the command should be retried.
 */
const AT_LEADER: RetryExceptions = {
  GROUP_UNKNOWN: true,
  OVERLOADED: false,
  CALLS_EXHAUSTED: false,
  STREAM_LIMIT: false,
  PROPOSALS_FULL: false,
  PROPOSAL_LOST: false,
};

/** A command that was sent to the leader on another node. */
interface Forwarded {
  readonly leader: NodeId;
  readonly reject: (error: RpcError) => void;
}

/**
 * The commands that wait for answers of a leader on another node. When another leader appears, they are rejected,
 * because the former one may be gone and never answer.
 */
export class ForwardedCommands {
  private readonly waiting = new Set<Forwarded>();

  /**
   * Waits for the answer of `leader`.
   *
   * @throws RpcError `PROPOSAL_UNKNOWN` when the command may have been executed; otherwise the error of the call
   */
  answerOf(leader: NodeId, call: Promise<Uint8Array>): Promise<Uint8Array> {
    return new Promise((resolve, reject) => {
      const forwarded = { leader, reject };
      this.waiting.add(forwarded);
      call.then(
        (reply) => {
          this.waiting.delete(forwarded);
          resolve(reply);
        },
        (error: unknown) => {
          this.waiting.delete(forwarded);
          reject(asConsensusError(error));
        },
      );
    });
  }

  onLeadership({ leader }: LeadershipView): void {
    if (leader === undefined) return;
    for (const forwarded of this.waiting) {
      if (forwarded.leader === leader) continue;
      this.waiting.delete(forwarded);
      forwarded.reject(
        RpcError.of('PROPOSAL_UNKNOWN', `the leader changed to ${leader} before ${forwarded.leader} replied`),
      );
    }
  }
}

/** Replaces errors of the connection by `PROPOSAL_UNKNOWN` when the command may have been executed. */
function asConsensusError(error: unknown): RpcError {
  const failure = RpcError.from(error);
  if (!failure.maybeExecuted || failure.reason === 'PROPOSAL_UNKNOWN') return failure;
  return RpcError.of('PROPOSAL_UNKNOWN', `the leader did not answer: ${failure.message}`, { cause: failure });
}

/** The pause before a command is sent again while the leader stays the same. */
const RETRY_MS = 50;

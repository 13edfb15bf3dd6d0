import { RpcError, type Settle } from '../../base/index.js';
import type { TransferRejection } from '../core/leadership/transfer.js';
import { isJoint } from '../core/membership/cluster-config.js';
import type { ConfigRejection, MemberChange } from '../core/membership/conf-change.js';
import { decodeConfig } from '../core/membership/config-codec.js';
import type { ProposalRejection } from '../core/proposal.js';
import type { LogEntry, LogIndex, MemberId, Term } from '../log-entry.js';
import type { GroupHost } from './parts.js';

/** Executes membership changes and leadership transfers, and tells their callers the outcome. */
export class MembershipRequests {
  private readonly host: GroupHost;
  private changes: PendingChange[] = [];
  private transfers: PendingTransfer[] = [];

  constructor(host: GroupHost) {
    this.host = host;
  }

  /** The time at which `sweep` has something to do. */
  get dueMs(): number {
    let due = Number.POSITIVE_INFINITY;
    for (const { deadlineMs } of this.changes) due = Math.min(due, deadlineMs);
    for (const { deadlineMs } of this.transfers) due = Math.min(due, deadlineMs);
    return due;
  }

  /** Resolves when the final configuration of the change is committed and applied on this member. */
  change(changes: readonly MemberChange[], deadlineMs: number): Promise<{ readonly index: LogIndex }> {
    return new Promise((resolve, reject) => {
      const result = this.host.core.proposeConfig(changes, this.host.nowMs());
      this.host.wake();
      if (!result.isAccepted) reject(configError(result.reason));
      else {
        const { index, term } = result;
        this.changes.push({
          index,
          term,
          deadlineMs,
          isJointCommitted: false,
          resolve: () => resolve({ index }),
          reject,
        });
      }
    });
  }

  /** Resolves when the member `to` is the leader. `why` is for the log. */
  transfer(to: MemberId, deadlineMs: number, why: string): Promise<void> {
    return new Promise((resolve, reject) => {
      const rejection = this.host.core.transferLeadership(to, this.host.nowMs());
      this.host.wake();
      if (rejection !== undefined) reject(transferError(rejection));
      else {
        this.host.leadershipLog.handsOver(why);
        this.transfers.push({ to, deadlineMs, resolve, reject });
      }
    });
  }

  entryApplied(entry: LogEntry): void {
    if (this.changes.length === 0) return;
    const { index, term, type } = entry;
    const lost = this.changes.filter((change) => change.index === index && change.term !== term);
    this.end(lost, RpcError.of('PROPOSAL_LOST', 'the leader changed, and another log entry has replaced the change'));
    if (type !== 'config') return;
    const config = decodeConfig(entry.data);
    if (config === undefined || isJoint(config)) {
      for (const change of this.changes) if (change.index === index) change.isJointCommitted = true;
      return;
    }
    this.end(
      this.changes.filter((change) => change.isJointCommitted && change.index < index),
      undefined,
    );
  }

  /**
   * A snapshot of the leader has replaced the entries up to `index`, so this member cannot tell what became of changes
   * in them.
   */
  replacedBySnapshot(index: LogIndex): void {
    const error = RpcError.of(
      'PROPOSAL_UNKNOWN',
      'a snapshot has replaced the log entry of the membership change; check `flotilla status`',
    );
    this.end(
      this.changes.filter((change) => change.index <= index),
      error,
    );
  }

  leaderChanged(leader: MemberId | undefined): void {
    if (leader === undefined) return;
    const { transfers } = this;
    this.transfers = [];
    for (const { to, resolve, reject } of transfers) {
      if (to === leader) resolve();
      else reject(RpcError.of('MEMBERSHIP_BUSY', 'another director was elected instead'));
    }
  }

  transferAborted(to: MemberId): void {
    const error = RpcError.of(
      'MEMBERSHIP_BUSY',
      'the director did not take over: it is unreachable or behind, or its disk is stalled',
    );
    this.endTransfers((transfer) => transfer.to === to, error);
  }

  sweep(nowMs: number): void {
    if (nowMs < this.dueMs) return;
    const unknown = RpcError.of('PROPOSAL_UNKNOWN', 'the change was not committed in time, and may still take effect');
    this.end(
      this.changes.filter((change) => change.deadlineMs <= nowMs),
      unknown,
    );
    const timeout = RpcError.of('MEMBERSHIP_BUSY', 'the leadership transfer timed out');
    const targets = this.transfers.map(({ to }) => to);
    this.endTransfers((transfer) => transfer.deadlineMs <= nowMs, timeout);
    for (const to of targets) {
      if (!this.transfers.some((transfer) => transfer.to === to)) this.host.core.cancelTransfer(to);
    }
  }

  /** Rejects everything, because the group is stopping. */
  stop(error: RpcError): void {
    const unknown = RpcError.of('PROPOSAL_UNKNOWN', 'the director stopped before the change was decided');
    this.end(this.changes, unknown);
    this.endTransfers(() => true, error);
  }

  private end(changes: readonly PendingChange[], error: RpcError | undefined): void {
    if (changes.length === 0) return;
    this.changes = this.changes.filter((change) => !changes.includes(change));
    for (const { resolve, reject } of changes) {
      if (error === undefined) resolve();
      else reject(error);
    }
  }

  private endTransfers(matches: (transfer: PendingTransfer) => boolean, error: RpcError): void {
    const ended = this.transfers.filter(matches);
    this.transfers = this.transfers.filter((transfer) => !ended.includes(transfer));
    for (const { reject } of ended) reject(error);
  }
}

interface PendingChange extends Settle<void> {
  readonly index: LogIndex;
  readonly term: Term;
  readonly deadlineMs: number;
  /**
   * The joint configuration of the change is committed. The next configuration that is not joint completes the change.
   */
  isJointCommitted: boolean;
}

interface PendingTransfer extends Settle<void> {
  readonly to: MemberId;
  readonly deadlineMs: number;
}

export function configError(reason: ProposalRejection | ConfigRejection): RpcError {
  switch (reason) {
    case 'PROPOSAL_NOT_LEADER':
    case 'PROPOSAL_REMOVED':
      return RpcError.of('NOT_LEADER', 'this director does not lead the group');
    case 'PROPOSAL_TRANSFERRING':
      return RpcError.of('MEMBERSHIP_BUSY', 'a leadership transfer is in progress');
    case 'PROPOSAL_CONFIG_PENDING':
      return RpcError.of('MEMBERSHIP_BUSY', 'another membership change is in progress');
    case 'PROPOSAL_TOO_EARLY':
      return RpcError.of('MEMBERSHIP_BUSY', 'the leader was just elected and has committed nothing yet');
    case 'PROPOSAL_NOT_CAUGHT_UP':
      return RpcError.of(
        'MEMBER_NOT_CAUGHT_UP',
        'the learner has not caught up; check that it is running, and try again',
      );
    case 'PROPOSAL_TAIL_FULL':
      return RpcError.of('PROPOSALS_FULL', 'too many bytes are waiting to be committed');
    case 'CONFIG_EMPTY':
      return RpcError.of('MEMBERSHIP_INVALID', 'the change is empty, or would leave no voter');
    case 'CONFIG_TWO_JOIN':
      return RpcError.of('MEMBERSHIP_INVALID', 'only one director can join at a time');
    case 'CONFIG_MEMBER_UNKNOWN':
      return RpcError.of('MEMBERSHIP_INVALID', 'the change names a member that does not exist');
    case 'CONFIG_MEMBER_TWICE':
      return RpcError.of('MEMBERSHIP_INVALID', 'the change names a member twice, or adds one that is already a member');
    case 'CONFIG_ROLE':
      return RpcError.of('MEMBERSHIP_INVALID', 'only a learner can be promoted and only a voter demoted');
    case 'CONFIG_TOO_LARGE':
      return RpcError.of('MEMBERSHIP_INVALID', 'the group would have more than 64 members');
  }
}

function transferError(reason: TransferRejection): RpcError {
  if (reason === 'TRANSFER_NOT_LEADER') return RpcError.of('NOT_LEADER', 'this director does not lead the group');
  if (reason === 'TRANSFER_BUSY') return RpcError.of('MEMBERSHIP_BUSY', 'another transfer is in progress');
  return RpcError.of('MEMBERSHIP_INVALID', 'leadership can only be transferred to another voter');
}

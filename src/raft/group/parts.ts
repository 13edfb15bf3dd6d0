import type { Clock, FlotillaError, Logger, NodeId, Random, RpcError } from '../../base/index.js';
import type { RaftEvent } from '../core/effects.js';
import type { ReadMode } from '../core/message.js';
import type { RaftCore } from '../core/raft-core.js';
import type { MemberId } from '../log-entry.js';
import type { LogStore } from '../log-store.js';
import type { GroupId } from '../replicated-group.js';
import type { SnapshotStore } from '../snapshot-store.js';
import type { StateMachine } from '../state-machine.js';
import type { GroupCounters, GroupDurations } from './counters.js';
import type { LeadershipLog } from './leadership-log.js';
import type { RaftNetwork } from './network.js';
import type { RaftGroupOptions } from './options.js';

/** What a group needs. */
export interface RaftGroupParts {
  readonly id: GroupId;
  readonly node: NodeId;
  /** The member id of this node: its position among the initial members, or the index of the change that added it. */
  readonly member: MemberId;
  /** The group opens and closes this store. */
  readonly store: LogStore;
  readonly snapshots: SnapshotStore;
  /**
   * `bootstrapGroup` or `prepareToJoin` has written to the store. If it is empty now, the member has lost its votes,
   * and the group fails to start. Default false.
   */
  readonly isPrepared?: boolean;
  readonly machine: StateMachine;
  /** Whether the group quiesces (sends no heartbeats) while idle. Default true. */
  readonly mayQuiesce?: boolean;
  readonly network: RaftNetwork;
  readonly clock: Clock;
  readonly random: Random;
  readonly logger: Logger;
  readonly options: RaftGroupOptions;
  /**
   * The group has stopped, because its disk failed or the state machine threw. The process should exit with this error.
   */
  onFailed(error: FlotillaError): void;
  readonly onEvent?: (event: RaftEvent) => void;
}

/** What the parts of a running group have in common. */
export interface GroupHost {
  readonly core: RaftCore;
  readonly options: RaftGroupOptions;
  readonly counters: GroupCounters;
  readonly durations: GroupDurations;
  readonly logger: Logger;
  readonly leadershipLog: LeadershipLog;
  /** See `LeadershipView`. */
  readonly isLeading: boolean;
  nowMs(): number;
  /** The mode in which a read that asks for `mode` is safe now. */
  safeReadMode(mode: ReadMode): ReadMode;
  /** How many groups of this node were recently busy at the same time; at least 1. */
  readonly busyGroups: number;
  /** Schedules an engine run after the pending events of the event loop. Further calls until then have no effect. */
  wake(): void;
  /** See `RaftNetwork.sendAhead`. */
  sendAhead(to: MemberId, data: Uint8Array): Promise<boolean>;
  /** The error for commands when disk space has run out. */
  diskFull(): RpcError;
  /** Stops the group after an error. It acknowledges nothing any more. */
  fail(error: FlotillaError): void;
}

import type { FlotillaError, Logger, RpcError } from '../../base/index.js';
import type { RaftCore } from '../core/raft-core.js';
import type { GroupCounters, GroupDurations } from './counters.js';
import type { LeadershipLog } from './leadership-log.js';
import type { RaftGroupOptions } from './options.js';

/** What the parts of a running group have in common. */
export interface GroupHost {
  readonly core: RaftCore;
  readonly options: RaftGroupOptions;
  readonly counters: GroupCounters;
  readonly durations: GroupDurations;
  readonly logger: Logger;
  readonly leadershipLog: LeadershipLog;
  nowMs(): number;
  /** How many groups of this node have had something to do at the same time lately; at least 1. */
  readonly busyGroups: number;
  /**
   * Schedules a turn of the engine after the present events of the event loop. Further calls until then have no effect.
   */
  wake(): void;
  /** The error of commands for which the disks have no room. */
  diskFull(): RpcError;
  /** Stops the group after an error. It acknowledges nothing any more. */
  fail(error: FlotillaError): void;
}

import type { Clock } from '../../base/index.js';
import type { LogIndex } from '../log-entry.js';
import type { GroupEngine } from './engine.js';
import type { ReadSettle } from './read-barriers.js';

/**
 * Tracks whether a member has applied everything that was committed when it started. Its own commit index does not tell:
 * the stored one is old, and a leader announces only commits of entries that the member has. So it asks the leader, as
 * for a read. The target is fixed, so that a member reaches it under any write load.
 */
export class CatchUp {
  /** The entry to reach; `undefined` until the leader has answered. */
  targetIndex: LogIndex | undefined;
  isDone = false;
  private readonly engine: GroupEngine;
  private readonly clock: Clock;

  constructor(engine: GroupEngine, clock: Clock) {
    this.engine = engine;
    this.clock = clock;
    this.ask();
  }

  private ask(): void {
    const { engine, clock } = this;
    if (engine.ended !== undefined) return;
    const settle: ReadSettle = {
      awaitsIndex: (index) => {
        this.targetIndex ??= index;
      },
      resolve: () => {
        this.isDone = true;
      },
      // Too many reads are waiting, or the group has stopped.
      reject: () => {
        if (engine.ended !== undefined) return;
        clock.setTimer(engine.options.raft.electionTimeoutMs, () => this.ask(), { unref: true });
      },
    };
    engine.reads.add('lease', Number.POSITIVE_INFINITY, settle, clock.nowMs());
  }
}

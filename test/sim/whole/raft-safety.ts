import type { LeadershipView, LogEntry, ReplicatedGroup } from '../../../src/raft/index.js';
import { systemCrc32 } from '../../../src/system/index.js';
import type { LogWitness } from './log-witness.js';

/** The safety properties of Raft (figure 3.2 of the dissertation) over all directors, for one group. */
export class RaftSafety {
  /** By term. */
  private readonly leaders = new Map<number, string>();
  private readonly entries = new Map<number, { readonly before: number | undefined; readonly sum: number }>();
  /** The last entry that was known to be committed in each term. */
  private readonly committed = new Map<number, { readonly index: number; readonly term: number }>();
  private readonly watched = new WeakSet<ReplicatedGroup>();

  /**
   * * Log matching: entries with the same index and term are the same everywhere, and so are those before them.
   *
   * @param before term of the entry before this one, where it is known
   * @returns the violation, if any
   */
  added({ index, term, type, data }: LogEntry, before: number | undefined): string | undefined {
    const key = index * TERMS_MAX + term;
    const sum = 4 * systemCrc32(data) + TYPES.indexOf(type);
    const known = this.entries.get(key);
    if (known === undefined || (known.before === undefined && known.sum === sum))
      this.entries.set(key, { before, sum });
    else if (known.sum !== sum || (before !== undefined && known.before !== before))
      return `log matching: there are two different entries ${index} of term ${term}`;
    return undefined;
  }

  /**
   * Checks the group of one director, now and at each later leader change.
   *
   * @param fail called with the violation
   */
  watch(group: ReplicatedGroup, log: LogWitness, fail: (message: string) => void): void {
    this.noteCommitted(group, log);
    if (this.watched.has(group)) return;
    this.watched.add(group);
    const look = (view: LeadershipView): void => {
      const wrong = this.checkLeader(view, log);
      if (wrong !== undefined) fail(wrong);
    };
    group.onLeadership(look);
    look(group.leadership);
  }

  /** What a director has applied is committed, and every leader of a later term has it. */
  private noteCommitted({ appliedIndex: index, leadership }: ReplicatedGroup, log: LogWitness): void {
    const term = log.termAt(index);
    if (typeof term !== 'number' || index <= (this.committed.get(leadership.term)?.index ?? 0)) return;
    this.committed.set(leadership.term, { index, term });
  }

  private checkLeader({ term, leader, isLeading }: LeadershipView, log: LogWitness): string | undefined {
    if (leader === undefined) return undefined;
    const other = this.leaders.get(term) ?? leader;
    if (other !== leader) return `election safety: ${other} and ${leader} lead in term ${term}`;
    this.leaders.set(term, leader);
    if (!isLeading) return undefined;
    for (const [inTerm, { index, term: expected }] of this.committed) {
      const found = log.termAt(index);
      if (inTerm < term && found !== expected && found !== 'unknown')
        return `leader completeness: ${leader} leads in term ${term} without entry ${index} of term ${expected}`;
    }
    return undefined;
  }
}

const TYPES: readonly LogEntry['type'][] = ['noop', 'commands', 'config'];
const TERMS_MAX = 2 ** 20;

import { FollowerProgress } from '../../../src/raft/core/replication/progress.js';
import type { LogIndex } from '../../../src/raft/index.js';
import { type Mutant, replace } from '../mutation.js';
import type { DriverFaults } from './sim-host.js';
import type { WorldOptions } from './sim-world.js';

/** Bugs that real Raft implementations have had. The simulation must detect each. */
export interface RaftMutant extends Omit<Mutant, 'install'>, Partial<Pick<Mutant, 'install'>> {
  readonly faults?: DriverFaults;
  readonly rules?: NonNullable<WorldOptions['rules']>;
}

/** Whole clusters must detect this bug too. */
export const REPEATS_PROBES: Mutant = {
  name: 'sends its entries again after every heartbeat',
  breaks: /twice on one connection/,
  install: () => {
    const { answered } = FollowerProgress.prototype;
    return replace(
      FollowerProgress.prototype,
      'answered',
      function repeat(this: FollowerProgress, round: number, lastIndex: LogIndex) {
        answered.call(this, round, lastIndex);
        this.mayProbeWithEntries = true;
      },
    );
  },
};

export const MUTANTS: readonly RaftMutant[] = [
  { name: 'acknowledges before it is durable', breaks: /durable log:/, faults: { acknowledgesEarly: true } },
  { name: 'forgets its vote in a restart', breaks: /durable votes:/, faults: { forgetsVote: true } },
  {
    name: 'commits entries of older terms by counting',
    breaks: /leader completeness:/,
    rules: { mayCommitByCount: () => true },
  },
  {
    name: 'answers reads before it committed in its term',
    breaks: /linearizable reads:/,
    rules: { mayServeReads: () => true },
  },
  {
    name: 'counts learners',
    breaks: /leader completeness:/,
    rules: {
      replicatedTo: ({ voters, outgoing, learners }, matchOf) => {
        const reached = (ids: typeof voters) => {
          const values = [...ids, ...learners].map(matchOf).sort((a, b) => b - a);
          return ids.length === 0 ? Number.POSITIVE_INFINITY : (values[ids.length >> 1] ?? 0);
        };
        return Math.min(reached(voters), reached(outgoing));
      },
    },
  },
  {
    name: 'executes a command each time it comes',
    breaks: /is not linearizable/,
    faults: { skipsDeduplication: true },
  },
  { name: 'answers reads from its own state at once', breaks: /is not linearizable/, faults: { readsLocally: true } },
  {
    name: 'stays quiet when its leader is gone',
    breaks: /a quiet group has no other leader/,
    faults: { sleepsOn: true },
  },
  {
    name: 'starts the next election while votes are written',
    breaks: /a group with slow disks has no leader/,
    faults: { rushesElections: true },
  },
  {
    name: 'keeps its lease while it hands leadership over',
    breaks: /linearizable reads: a lease read/,
    rules: { mayUseLease: () => true },
  },
  REPEATS_PROBES,
];

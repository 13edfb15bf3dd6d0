import type { Consistency } from '../raft/index.js';

/** The consistency that a read asks for; `default` leaves the choice to the director. */
export type AskedConsistency = Consistency | 'default';

/** The consistency of users' reads. Configure it identically on all directors. */
export interface ReadPolicy {
  /** Consistency of reads that do not ask for one. */
  readonly defaultConsistency: Consistency;
  /** False: every read gets `defaultConsistency`, whatever it asks for. */
  readonly allowClientOverride: boolean;
}

export function consistencyUnder(policy: ReadPolicy, asked: AskedConsistency): Consistency {
  return asked === 'default' || !policy.allowClientOverride ? policy.defaultConsistency : asked;
}

import type { Liveness } from '../../registry/index.js';
import type { NodeChannelState } from '../../rpc/index.js';

/** What a client concludes from everything that it knows about a worker. */
export interface Standing {
  /** Whom to pick, in this order. A `confirmed` worker is demoted, but responds to this client. */
  readonly tier: 'healthy' | 'confirmed' | 'suspected' | 'unusable';
  /** A lapsed worker is `missing` until it responds. If it stays silent it is `dropped`, and is then in no route. */
  readonly presence: 'running' | 'missing' | 'dropped';
  /** False while the worker leaves a ping unanswered, and from its demotion until it has answered one. */
  readonly responds: boolean;
  /** Whether the worker is demoted, and the client is still finding out if it can take calls. */
  readonly isAwaited: boolean;
  /** Whether the worker's lease has expired or gossip has declared it failed. The router must be told of a change. */
  readonly isDemoted: boolean;
  readonly isDraining: boolean;
}

/** What a client has observed of a demoted worker: nothing yet, an answer to a ping, or silence for `rpc.silenceMs`. */
export type Evidence = 'none' | 'responds' | 'silent';

export interface WorkerFacts {
  /** Whether the worker is retired, unready or ejected. */
  readonly isExcluded: boolean;
  readonly isDraining: boolean;
  /** Whether it is the draining worker of this client, which still serves the nested calls of its own handlers. */
  readonly isLastResort: boolean;
  readonly hasLapsed: boolean;
  readonly liveness: Liveness;
  /** `undefined` unless the worker is demoted. */
  readonly evidence: Evidence | undefined;
  readonly connection: NodeChannelState;
  readonly isDialing: boolean;
  /** Whether the worker has left this client's ping unanswered. */
  readonly isSuspected: boolean;
}

export function standingOf(facts: WorkerFacts): Standing {
  const { evidence, connection, isDraining } = facts;
  const isUndecided = evidence === 'none' || (evidence === 'responds' && connection !== 'ready');
  return {
    tier: tierOf(facts),
    presence: presenceOf(facts),
    responds: !facts.isSuspected && (evidence === undefined || evidence === 'responds'),
    isAwaited: isUndecided && connection !== 'unavailable' && !isDraining,
    isDemoted: evidence !== undefined,
    isDraining,
  };
}

function tierOf(facts: WorkerFacts): Standing['tier'] {
  const { evidence, connection } = facts;
  const isSuspected = facts.isSuspected || facts.isLastResort;
  if (facts.isExcluded || facts.isDraining || connection === 'closed') return 'unusable';
  if (evidence !== undefined) {
    if (evidence !== 'responds' || connection !== 'ready') return 'unusable';
    return isSuspected ? 'suspected' : 'confirmed';
  }
  // An idle channel counts as connected, because it connects with its first call and would never get one otherwise.
  // So does one during that handshake, or the next calls would leave their zone or the worker of their `hashKey`.
  const isUnreachable = connection === 'unavailable' || (connection === 'connecting' && !facts.isDialing);
  return isSuspected || isUnreachable || facts.liveness !== 'alive' ? 'suspected' : 'healthy';
}

function presenceOf({ hasLapsed, evidence }: WorkerFacts): Standing['presence'] {
  if (!hasLapsed || evidence === 'responds') return 'running';
  return evidence === 'silent' ? 'dropped' : 'missing';
}

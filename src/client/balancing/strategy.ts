import { hashId, mixBits, type Random } from '../../base/index.js';
import type { BalancingSettings, StrategyName } from '../../config/index.js';
import type { Liveness } from '../../registry/index.js';
import { MethodLoad, type OpenStreams } from './load.js';
import { RendezvousIndex, scoreOf } from './rendezvous.js';

/** A worker as a strategy sees it. The fields are updated when something changes, so that a pick only reads them. */
export interface Candidate {
  /** This client's in-flight calls at the worker. */
  readonly outstanding: number;
  /** The calls of the current burst for which this client is about to request a slot from the worker. @internal */
  readonly slotsToRequest?: number;
  /** Other clients' in-flight calls at the worker, as reported in its replies; 0 if unknown or stale. */
  readonly othersLoad: number;
  /** The streams among those calls. @internal */
  readonly streams?: OpenStreams;
  /** Smoothed duration of a call in milliseconds; 0 before the first reply. */
  readonly latencyMs: number;
  /** The share of the load that the worker should get now: its `capacity`, reduced during slow start. Never 0. */
  readonly weight: number;
  /** The share of the load that the worker should get after slow start: its `weight` tag, or 1 without one. */
  readonly capacity: number;
  /** The worker's `zone` tag. */
  readonly zone: string | undefined;
  /** A 32-bit hash of the worker's id. */
  readonly hash: number;
  /** Whether the worker gets new calls. */
  readonly usability: Usability;
  /** Whether a request to the worker is still unsent, so that another one could share its packet. @internal */
  readonly hasPendingFrame?: boolean;
}

/** 2: the worker gets calls as usual. 1: it gets calls only when no worker of level 2 is left. 0: it gets none. */
export type Usability = 0 | 1 | 2;

/**
 * The levels of {@link Usability}, named after the states of the failure detector. A worker that cannot be reached
 * counts as suspected, and so does one that the cluster has given up on but that responds to this client. A worker that
 * is draining, ejected or gone counts as failed.
 */
export const USABILITY = { failed: 0, suspected: 1, alive: 2 } as const satisfies Record<Liveness, Usability>;

/** What a pick depends on besides the candidates. A client reuses one object for all its picks. */
export interface PickContext {
  readonly random: Random;
  /** The `hashKey` of the call. */
  hashKey: string | undefined;
  /** Workers that must not be picked, because this call has already failed there. */
  excluded: readonly Candidate[] | undefined;
  /** The lowest usability that a picked worker may have. */
  usabilityMin: Usability;
  /** The zone that the worker must be in; `undefined` for any. */
  zone: string | undefined;
  /** Set if the candidates are from a subset, which has already preferred workers by their capacity. @internal */
  subset?: { inclusionOf(candidate: Candidate): number } | undefined;
  /** The load of the candidates for the call's method. @internal */
  load?: MethodLoad | undefined;
}

/** For a context that no client has made. */
const ANY_METHOD = new MethodLoad('');

/**
 * Chooses the worker of a call. A strategy may keep state such as a cursor. It must not use a clock or `Math.random`.
 */
export interface Strategy {
  /** Returns an eligible candidate, `undefined` when there is none. Runs for every call, so it should not allocate. */
  pick<C extends Candidate>(candidates: readonly C[], context: PickContext): C | undefined;
}

/** Whether `candidate` may be picked. Every strategy has to check this for the candidate that it returns. */
export function eligible(candidate: Candidate, context: PickContext): boolean {
  return (
    candidate.usability >= context.usabilityMin &&
    (context.zone === undefined || candidate.zone === context.zone) &&
    (context.excluded === undefined || !context.excluded.includes(candidate))
  );
}

/**
 * Picks the worker with the lowest load relative to its weight. Calls of other clients count too, as reported in the
 * worker's replies, and so do recent failures. Ties are broken at random, because clients that see the same numbers would
 * otherwise all pick the same worker. The exception is a worker to which the previous call is about to be sent: it wins
 * a tie, so that both calls share a packet.
 */
export class LeastConnections implements Strategy {
  /** The previous pick, and its in-flight calls at that time. */
  private previous: Candidate | undefined;
  private previousOutstanding = 0;

  pick<C extends Candidate>(candidates: readonly C[], context: PickContext): C | undefined {
    let best: C | undefined;
    let bestLoad = 0;
    let equals = 0;
    const preferred = this.preferred();
    for (let index = 0; index < candidates.length; index += 1) {
      const candidate = candidates[index] as C;
      if (!eligible(candidate, context)) continue;
      const load = (context.load ?? ANY_METHOD).of(candidate);
      if (best === undefined || load < bestLoad) {
        best = candidate;
        bestLoad = load;
        equals = 1;
      } else if (load === bestLoad && best !== preferred) {
        equals += 1;
        if (candidate === preferred || context.random.int(equals) === 0) best = candidate;
      }
    }
    this.previous = best;
    this.previousOutstanding = best?.outstanding ?? 0;
    return best;
  }

  /** A pick that adds no load, as by `selectWorker`, is not preferred, or its worker would win a whole burst. */
  private preferred(): Candidate | undefined {
    const { previous } = this;
    const isCounted = previous !== undefined && previous.outstanding > this.previousOutstanding;
    return isCounted && previous.hasPendingFrame === true ? previous : undefined;
  }
}

/**
 * Picks workers in list order and skips unusable ones. Weights work as in deficit round robin (Shreedhar and Varghese
 * 1995): each round credits a worker with its weight, and each call costs 1. A worker of weight 3 gets 3 consecutive
 * calls, and a worker of weight 0.1 gets a call every 10 rounds.
 */
export class RoundRobin implements Strategy {
  private next = 0;
  /** Credit carried over from earlier rounds. A worker of weight 1 normally has no entry. */
  private readonly credits = new WeakMap<Candidate, number>();

  pick<C extends Candidate>(candidates: readonly C[], context: PickContext): C | undefined {
    const count = candidates.length;
    let fallback: C | undefined;
    let fallbackIndex = 0;
    let fallbackCredit = 0;
    for (let step = 0; step < count; step += 1) {
      const index = (this.next + step) % count;
      const candidate = candidates[index] as C;
      if (!eligible(candidate, context)) continue;
      if (this.payForCall(candidate)) {
        // The cursor stays on a worker that has credit for another call.
        this.next = (this.credits.get(candidate) ?? 0) >= 1 ? index : index + 1;
        return candidate;
      }
      const credit = this.credits.get(candidate) ?? 0;
      if (fallback !== undefined && credit <= fallbackCredit) continue;
      fallback = candidate;
      fallbackIndex = index;
      fallbackCredit = credit;
    }
    if (fallback === undefined) return undefined;
    // The weights are so small that no worker had enough credit in this round. The one with the most goes negative.
    this.credits.set(fallback, fallbackCredit - 1);
    this.next = fallbackIndex + 1;
    return fallback;
  }

  /** Deducts one call from the candidate's credit. Returns false if the credit is insufficient. */
  private payForCall(candidate: Candidate): boolean {
    const before = this.credits.get(candidate);
    if (candidate.weight === 1 && before === undefined) return true;
    // Credit for a whole call means that the cursor has not moved on, so no new credit is added.
    const credit = before !== undefined && before >= 1 ? before : (before ?? 0) + candidate.weight;
    const left = credit >= 1 ? credit - 1 : credit;
    if (candidate.weight === 1 && left === 0) this.credits.delete(candidate);
    else this.credits.set(candidate, left);
    return credit >= 1;
  }
}

/** Picks a worker at random, with a probability proportional to its weight. */
export class RandomChoice implements Strategy {
  pick<C extends Candidate>(candidates: readonly C[], context: PickContext): C | undefined {
    return pickRandom(candidates, context, undefined);
  }
}

/**
 * Picks an eligible candidate other than `except`, with a probability proportional to its weight. One pass is enough:
 * this is weighted reservoir sampling with a reservoir of one.
 */
function pickRandom<C extends Candidate>(
  candidates: readonly C[],
  context: PickContext,
  except: C | undefined,
): C | undefined {
  let chosen: C | undefined;
  let weightSum = 0;
  for (let index = 0; index < candidates.length; index += 1) {
    const candidate = candidates[index] as C;
    if (candidate === except || !eligible(candidate, context)) continue;
    const weight = candidate.weight / (context.subset?.inclusionOf(candidate) ?? 1);
    weightSum += weight;
    if (chosen === undefined || context.random.float() * weightSum < weight) chosen = candidate;
  }
  return chosen;
}

/**
 * Draws two workers at random and picks the one with the smaller product of load and latency (M. Mitzenmacher, "The
 * power of two choices in randomized load balancing"). It notices a slow worker before calls pile up there, which
 * `leastConnections` does not. Many clients that share the workers do not all pick the same one.
 */
export class PowerOfTwo implements Strategy {
  pick<C extends Candidate>(candidates: readonly C[], context: PickContext): C | undefined {
    const first = pickRandom(candidates, context, undefined);
    if (first === undefined) return undefined;
    const second = pickRandom(candidates, context, first);
    if (second === undefined) return first;
    const { load = ANY_METHOD } = context;
    // Failures are fast, so the latency of a failing worker means nothing.
    if (load.healthOf(first) < 1 || load.healthOf(second) < 1) return load.of(second) < load.of(first) ? second : first;
    return costOf(second, load) < costOf(first, load) ? second : first;
  }
}

function costOf(candidate: Candidate, load: MethodLoad): number {
  return load.of(candidate) * Math.max(candidate.latencyMs, LATENCY_FLOOR_MS);
}

/** Lower bound on the latency. A worker without samples has latency 0, so it looks fast and gets its first calls. */
const LATENCY_FLOOR_MS = 0.05;

/**
 * Picks the same worker for the same key (`hashKey` of the call) as long as the same workers are eligible, by
 * rendezvous hashing (Thaler and Ravishankar 1998): a worker's score for a key is a hash of both, and the highest score
 * wins. When one of n workers leaves, only its own keys move (1/n of all if all have the same capacity). When a worker
 * joins, only the keys that it wins move.
 *
 * A worker gets keys in proportion to its capacity (logarithmic method, Schindelhauer and Schomaker 2005). Slow start
 * is ignored, because keys would move during it.
 */
export class ConsistentHash implements Strategy {
  private readonly withoutKey: Strategy;
  /** By list of candidates, and by zone. */
  private readonly indexes = new WeakMap<readonly Candidate[], Map<string | undefined, RendezvousIndex<Candidate>>>();

  /** @param withoutKey picks for calls without a key; by default the least loaded worker */
  constructor(withoutKey: Strategy = new LeastConnections()) {
    this.withoutKey = withoutKey;
  }

  pick<C extends Candidate>(candidates: readonly C[], context: PickContext): C | undefined {
    if (context.hashKey === undefined) return this.withoutKey.pick(candidates, context);
    const key = hashId(context.hashKey);
    if (candidates.length > SHORT_LIST_MAX) {
      const winner = this.indexOf(candidates, context.zone).winnerOf(key);
      if (winner === undefined || eligible(winner, context)) return winner as C | undefined;
    }
    let best: C | undefined;
    let bestScore = Number.NEGATIVE_INFINITY;
    for (let index = 0; index < candidates.length; index += 1) {
      const candidate = candidates[index] as C;
      if (!eligible(candidate, context)) continue;
      const score = scoreOf(mixBits(key ^ candidate.hash), candidate.capacity);
      if (score > bestScore) {
        best = candidate;
        bestScore = score;
      }
    }
    return best;
  }

  private indexOf(candidates: readonly Candidate[], zone: string | undefined): RendezvousIndex<Candidate> {
    let byZone = this.indexes.get(candidates);
    if (byZone === undefined) {
      byZone = new Map();
      this.indexes.set(candidates, byZone);
    }
    let index = byZone.get(zone);
    if (index === undefined) {
      index = new RendezvousIndex(zone === undefined ? candidates : candidates.filter((each) => each.zone === zone));
      byZone.set(zone, index);
    }
    return index;
  }
}

/** What is derived from a longer list of candidates is cached. The router replaces a list instead of changing it. */
const SHORT_LIST_MAX = 32;

/**
 * Applies a strategy to the workers of one zone first. The strategy may pick from all zones in two cases:
 * - No worker of the zone can be used: all have failed, are draining, are ejected or keep failing the method, or this
 *   call has failed there.
 * - The zone is overloaded: its load per unit of weight exceeds `spillFactor` times that of the other zones by more
 *   than {@link SPILL_LOAD_MIN} calls. Calls stay in the zone again as soon as the load is below that.
 */
export class ZonePreference implements Strategy {
  private readonly zone: string;
  private readonly strategy: Strategy;
  private readonly spillFactor: number;
  /** Whether the zone is overloaded, by list of candidates, and for how many more picks that is assumed. */
  private readonly verdicts = new WeakMap<readonly Candidate[], { readonly spills: boolean; picksLeft: number }>();

  /** @param spillFactor see the option `balancing.zoneSpillFactor`; 0 keeps calls in the zone whatever its load */
  constructor(zone: string, strategy: Strategy, spillFactor: number) {
    this.zone = zone;
    this.strategy = strategy;
    this.spillFactor = spillFactor;
  }

  pick<C extends Candidate>(candidates: readonly C[], context: PickContext): C | undefined {
    if (this.spillFactor > 0 && this.spills(candidates, context)) return this.strategy.pick(candidates, context);
    context.zone = this.zone;
    const local = this.strategy.pick(candidates, context);
    context.zone = undefined;
    return local ?? this.strategy.pick(candidates, context);
  }

  /** The longer a list is, the less one call changes its mean load, and the less often that is computed. */
  private spills(candidates: readonly Candidate[], context: PickContext): boolean {
    const isReused = candidates.length > SHORT_LIST_MAX && context.subset === undefined;
    if (!isReused || (context.excluded?.length ?? 0) > 0) return this.isOverloaded(candidates, context);
    let verdict = this.verdicts.get(candidates);
    if (verdict === undefined || verdict.picksLeft < 1) {
      verdict = { spills: this.isOverloaded(candidates, context), picksLeft: candidates.length / SHORT_LIST_MAX };
      this.verdicts.set(candidates, verdict);
    }
    verdict.picksLeft -= 1;
    return verdict.spills;
  }

  private isOverloaded(candidates: readonly Candidate[], context: PickContext): boolean {
    const { load = ANY_METHOD } = context;
    let localLoad = 0;
    let localWeight = 0;
    let otherLoad = 0;
    let otherWeight = 0;
    for (let index = 0; index < candidates.length; index += 1) {
      const candidate = candidates[index] as Candidate;
      // Failures do not move a key, which may have caused them.
      if (!eligible(candidate, context) || (context.hashKey === undefined && load.healthOf(candidate) === 0)) continue;
      if (candidate.zone === this.zone) {
        localLoad += load.callsAlike(candidate);
        localWeight += candidate.weight;
      } else {
        otherLoad += load.callsAlike(candidate);
        otherWeight += candidate.weight;
      }
    }
    if (localWeight === 0 || otherWeight === 0) return otherWeight > 0;
    return localLoad / localWeight > this.spillFactor * (otherLoad / otherWeight) + SPILL_LOAD_MIN;
  }
}

/** A zone with at most this many in-flight calls per unit of weight is never overloaded. */
const SPILL_LOAD_MIN = 8;

/**
 * Creates the strategy named in the settings. Under every strategy, a call with a `hashKey` uses consistent hashing.
 * Clients must not share an instance.
 */
export function createStrategy({
  strategy: name,
  zone,
  zoneSpillFactor,
}: Pick<BalancingSettings, 'strategy' | 'zone' | 'zoneSpillFactor'>): Strategy {
  const strategy = new ConsistentHash(new CLASSES[name]());
  return zone === undefined ? strategy : new ZonePreference(zone, strategy, zoneSpillFactor);
}

const CLASSES: Readonly<Record<StrategyName, new () => Strategy>> = {
  leastConnections: LeastConnections,
  roundRobin: RoundRobin,
  random: RandomChoice,
  p2c: PowerOfTwo,
  consistentHash: LeastConnections,
};

import { isInPanic, matchesRoute, ownLoadOf, type RouteChange, type RoutedWorker, type WorkerRoute } from '../route.js';
import type { Candidate } from '../strategy.js';
import type { SubsetPolicy } from './policy.js';
import { Ranking } from './ranking.js';
import { SlotSearch } from './slot-search.js';

/**
 * The part of a large route that gets this client's calls. Its size follows the client's calls in flight, like Finagle's
 * aperture. The client connects to a member with the first call to it.
 */
export class Subset<L extends RoutedWorker> {
  /** The workers that may get calls, including unhealthy ones that are a last resort. Updated by {@link refresh}. */
  workers: readonly L[];
  private readonly route: WorkerRoute<L>;
  private readonly policy: SubsetPolicy<L>;
  /** The workers in the client's zone, or all of them if it has none. */
  private readonly local: Ranking<L>;
  private readonly remote: Ranking<L>;
  private readonly search: SlotSearch<L>;
  /** The route of `selectWorker`, which opens no connections, has all its workers as members. */
  private readonly isComplete: boolean;
  private period = Number.NEGATIVE_INFINITY;
  /** The calls in flight when the members were chosen. */
  private calls = 0;
  /** Whether one of the last candidates had a call in flight. */
  private hadCalls = false;
  /** The most calls in flight in this period, and in the one before. */
  private peak = 0;
  private previousPeak = 0;
  /** The members are chosen again after this many picks, or at this time. */
  private picksLeft = 0;
  private dueMs = Number.NEGATIVE_INFINITY;

  /** @param used the workers that the route has used before it needed a subset */
  constructor(route: WorkerRoute<L>, policy: SubsetPolicy<L>, used: readonly L[]) {
    this.route = route;
    this.policy = policy;
    this.workers = used;
    this.local = new Ranking(policy);
    this.remote = new Ranking(policy);
    this.search = new SlotSearch(route, policy);
    this.isComplete = route.method === '';
    this.rank();
  }

  /** The number of healthy members. */
  get size(): number {
    return this.local.members.length + this.remote.members.length;
  }

  /** Sorts all workers of the route. Must be called when the route was rebuilt. */
  rank(): void {
    const period = this.policy.periodAt(this.policy.options.clock.nowMs());
    if (period !== this.period) {
      this.previousPeak = period === this.period + 1 ? this.peak : 0;
      this.peak = 0;
      this.period = period;
    }
    const sorted = this.policy.sorted(period).filter(({ record }) => matchesRoute(record, this.route));
    for (const ranking of [this.local, this.remote]) {
      const workers = sorted.filter((worker) => this.rankingOf(worker) === ranking);
      ranking.reset(workers, period);
    }
    this.search.dropDeparted();
    this.picksLeft = 0;
  }

  /** Follows changes of the route. */
  apply(changes: readonly RouteChange<L>[]): void {
    // A new weight changes a rank, so no changed worker may be in a ranking while another one is inserted.
    const latest = new Map(changes.map(({ worker, isPresent }) => [worker, isPresent]));
    for (const [worker, isPresent] of latest) {
      this.local.remove(worker);
      this.remote.remove(worker);
      this.search.follow(worker, isPresent);
      this.picksLeft = 0;
    }
    for (const [worker, isPresent] of latest) if (isPresent) this.rankingOf(worker).insert(worker);
  }

  /** Lets the next pick replace the members that have become unhealthy. Returns whether there are any. */
  replaceUnhealthy(): boolean {
    const panics = isInPanic(this.route);
    if (!this.local.hasLostMember(panics) && !this.remote.hasLostMember(panics)) return false;
    this.picksLeft = 0;
    return true;
  }

  /** Returns the workers that the strategy compares for one call. */
  candidates(): readonly L[] {
    this.refresh();
    this.picksLeft -= 1;
    const candidates: L[] = [];
    this.local.sampleInto(candidates);
    this.remote.sampleInto(candidates);
    const hasCalls = candidates.some((worker) => ownLoadOf(worker) > 0);
    // A burst has ended, so the next calls must not connect to the workers that were added for it.
    if (this.hadCalls && !hasCalls) this.picksLeft = 0;
    this.hadCalls = hasCalls;
    return candidates;
  }

  /** The probability with which a worker of this capacity and zone is a member. */
  inclusionOf(candidate: Candidate): number {
    return Math.min(1, candidate.capacity / this.rankingOf(candidate).certainCapacity);
  }

  /**
   * Returns the workers from which queued calls request slots.
   *
   * @param isStarved whether those workers have granted none for a while
   */
  slotSources(waitingCalls: number, isStarved: boolean): readonly L[] {
    this.refresh(waitingCalls);
    if (isStarved) this.search.advance(this.workers);
    return this.search.extend(this.workers);
  }

  /** Chooses the members again if they may be outdated. */
  refresh(waitingCalls = 0): void {
    const { policy, local, remote } = this;
    const nowMs = policy.options.clock.nowMs();
    if (this.picksLeft > 0 && nowMs < this.dueMs && waitingCalls <= this.calls) return;
    if (policy.periodAt(nowMs) !== this.period) this.rank();
    this.calls = this.workers.reduce((sum, worker) => sum + ownLoadOf(worker), waitingCalls);
    this.peak = Math.max(this.peak, this.calls);
    const size = this.sizeFor(this.calls);
    // The connections of a recent burst stay in use, but no more are opened for it.
    const spare = this.sizeFor(Math.max(this.peak, this.previousPeak)) - size;
    const panics = isInPanic(this.route);
    if (!this.isComplete) policy.skipBusiest(local.members.length > 0 ? local.members : remote.members, nowMs);
    local.select(size, spare, panics, nowMs);
    const remoteSize = Math.min(Math.ceil(size * REMOTE_SHARE), policy.options.sizeMax - local.members.length);
    remote.select(Math.max(size - local.members.length, remoteSize, 1), spare, panics, nowMs);
    const before = this.workers;
    this.workers = remote.kept.length === 0 ? local.kept : local.kept.concat(remote.kept);
    // The work is proportional to the size, and so are both intervals. A burst cannot outgrow the subset in between.
    const members = this.size;
    this.picksLeft = Math.ceil((members > 0 ? members : this.workers.length) / 2);
    this.dueMs = nowMs + Math.max(REFRESH_MS, members);
    if (this.isComplete) return;
    for (const worker of before) worker.release?.();
    for (const worker of this.workers) worker.keep?.(nowMs);
  }

  private sizeFor(calls: number): number {
    const { sizeMin, sizeMax } = this.policy.options;
    return this.isComplete ? this.route.workers.length : Math.min(sizeMax, Math.max(sizeMin, WORKERS_PER_CALL * calls));
  }

  private rankingOf({ zone }: Candidate): Ranking<L> {
    const preferred = this.policy.options.zone;
    return preferred === undefined || zone === preferred ? this.local : this.remote;
  }
}

/** With this factor, the subsets of all clients cover each worker of a busy cluster several times. */
const WORKERS_PER_CALL = 4;
/** The members in other zones, relative to the size. They take the first calls that spill over. */
const REMOTE_SHARE = 1 / 4;
const REFRESH_MS = 100;

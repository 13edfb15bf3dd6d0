import { isHealthy, ownLoadOf, type RoutedWorker } from '../route.js';
import { USABILITY } from '../strategy.js';
import type { SubsetPolicy } from './policy.js';

/** Workers in the order in which the client prefers them. The first healthy ones are the *members*. */
export class Ranking<L extends RoutedWorker> {
  /** All workers, by ascending rank. */
  workers: L[] = [];
  members: readonly L[] = [];
  /**
   * The members, and the unhealthy workers that rank before the last of them. The client keeps its channels to those, or
   * it would forget that they are unhealthy.
   */
  kept: readonly L[] = [];
  /** Every healthy worker with at least this capacity is a member. */
  certainCapacity = 0;
  private readonly policy: SubsetPolicy<L>;
  private period = 0;
  /** The members that had no call of this client at the last {@link select}. Only needed if there are too many to compare. */
  private idle: L[] = [];

  constructor(policy: SubsetPolicy<L>) {
    this.policy = policy;
  }

  /** @param workers sorted by their ranks in `period` */
  reset(workers: L[], period: number): void {
    this.workers = workers;
    this.period = period;
  }

  remove(worker: L): void {
    const index = this.workers.indexOf(worker);
    if (index >= 0) this.workers.splice(index, 1);
  }

  insert(worker: L): void {
    const rank = this.rankOf(worker);
    let low = 0;
    let high = this.workers.length;
    while (low < high) {
      const middle = (low + high) >>> 1;
      if (this.rankOf(this.workers[middle] as L) < rank) low = middle + 1;
      else high = middle;
    }
    this.workers.splice(low, 0, worker);
  }

  /** Chooses up to `size` members. Of the next `spare` workers, those that have a channel already are members too. */
  select(size: number, spare: number, isInPanic: boolean, nowMs: number): void {
    const members: L[] = [];
    const kept: L[] = [];
    const skipped: L[] = [];
    let index = 0;
    for (; index < this.workers.length && members.length < size; index += 1) {
      const worker = this.workers[index] as L;
      if (!mayBeMember(worker, isInPanic)) kept.push(worker);
      else if (this.policy.isSkipped(worker, nowMs)) skipped.push(worker);
      else members.push(worker);
    }
    members.push(...skipped.slice(0, size - members.length));
    const next = this.workers[index];
    for (const worker of this.workers.slice(index, index + spare)) {
      if (worker.openChannel === undefined || this.policy.isSkipped(worker, nowMs)) continue;
      (mayBeMember(worker, isInPanic) ? members : kept).push(worker);
    }
    this.certainCapacity = next === undefined ? 0 : 1 / this.rankOf(next);
    this.members = members;
    this.kept = kept.length === 0 ? members : members.concat(kept);
    if (members.length > SAMPLE_SIZE) this.idle = members.filter(isIdle);
  }

  /**
   * Appends the members to `candidates`, or a random sample if there are many. The sample has a member without calls if
   * there is one, so that a burst with one call per worker runs in parallel.
   */
  sampleInto(candidates: L[]): void {
    const { members, idle } = this;
    if (members.length <= SAMPLE_SIZE) {
      for (const worker of members) candidates.push(worker);
      return;
    }
    const stride = members.length / SAMPLE_SIZE;
    const offset = this.policy.options.random.float();
    let hasIdle = false;
    for (let step = 0; step < SAMPLE_SIZE; step += 1) {
      const worker = members[Math.floor((step + offset) * stride) % members.length] as L;
      hasIdle ||= isIdle(worker);
      candidates.push(worker);
    }
    while (!hasIdle && idle.length > 0) {
      const worker = idle.pop() as L;
      hasIdle = isIdle(worker);
      if (hasIdle) candidates.push(worker);
    }
  }

  /** Whether a member has become unhealthy since it was chosen. */
  hasLostMember(isInPanic: boolean): boolean {
    return this.members.some((worker) => !mayBeMember(worker, isInPanic));
  }

  private rankOf(worker: L): number {
    return this.policy.rankOf(worker, this.period);
  }
}

function mayBeMember(worker: RoutedWorker, isInPanic: boolean): boolean {
  return isInPanic ? isHealthy(worker) || worker.standing?.isAwaited === true : worker.usability === USABILITY.alive;
}

function isIdle(worker: RoutedWorker): boolean {
  return ownLoadOf(worker) === 0;
}

/** The number of members that one pick compares. */
const SAMPLE_SIZE = 64;

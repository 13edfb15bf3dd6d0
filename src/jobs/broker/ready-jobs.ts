import { type Deadline, DeadlineHeap, Denque } from '../../base/index.js';
import { LentSlots } from './lent-slots.js';

/**
 * The due jobs of one method, in the order in which they start: by priority, then round-robin by fairness key, then by
 * age. No operation visits the backlog.
 */
export class ReadyJobs<Job> {
  /** By priority. None is empty. */
  lanes: readonly Lane<Job>[] = [];
  private perKeyMax = Number.POSITIVE_INFINITY;
  private readonly keys = new Map<string, KeyUse<Job>>();
  /** The buckets that have left their ring because of {@link hold}, by submitter. */
  private readonly held = new Map<string, Set<Bucket<Job>>>();

  get hasKeysInUse(): boolean {
    return this.keys.size > 0;
  }

  /** Returns the job's position, for {@link remove}. The lowest `order` of a key is first. */
  add(job: Job, order: number, { filter, priority, key, submitter, isSerial, depth }: Ordering): Position<Job> {
    let lane = this.lanes.find((each) => each.filter === filter && each.priority === priority && each.depth === depth);
    if (lane === undefined) {
      lane = { filter, priority, depth, size: 0, startsLeft: 0, buckets: new Map(), ring: new Denque() };
      this.lanes = [...this.lanes, lane].sort((a, b) => a.priority - b.priority);
    }
    const name = key === undefined ? submitter : ` ${key}`;
    let bucket = lane.buckets.get(name);
    if (bucket === undefined) {
      bucket = { lane, name, key, isSerial, jobs: new DeadlineHeap(), heldFor: undefined };
      lane.buckets.set(name, bucket);
      lane.ring.push(bucket);
    }
    lane.size += 1;
    return { bucket, handle: bucket.jobs.add(order, job) };
  }

  remove({ bucket, handle }: Position<Job>): void {
    const { lane, jobs, name } = bucket;
    jobs.remove(handle);
    lane.size -= 1;
    if (jobs.size === 0) {
      lane.buckets.delete(name);
      if (bucket.key !== undefined) this.keys.get(bucket.key)?.parked.delete(bucket);
    }
    if (lane.size === 0) this.lanes = this.lanes.filter((each) => each !== lane);
    // Cancelled jobs leave empty buckets in the ring of a lane from which nothing is taken.
    if (lane.ring.length < 2 * lane.buckets.size + 1_000) return;
    for (let left = lane.ring.length; left > 0; left -= 1) {
      const each = lane.ring.shift() as Bucket<Job>;
      if (each.jobs.size > 0) lane.ring.push(each);
    }
  }

  /** The next job of a lane whose key is below its limit. It stays until it is removed. */
  next(lane: Lane<Job>): Job | undefined {
    for (let bucket = lane.ring.shift(); bucket !== undefined; bucket = lane.ring.shift()) {
      const first = bucket.jobs.peek();
      if (first === undefined) continue;
      const obstacle = this.obstacleOf(bucket);
      if (obstacle === 'quota') {
        this.held.get(bucket.heldFor as string)?.add(bucket);
        continue;
      }
      bucket.heldFor = undefined;
      if (obstacle === 'keyLimit') {
        this.keys.get(bucket.key as string)?.parked.add(bucket);
        continue;
      }
      lane.ring.push(bucket);
      if (this.lanes.length > 1) this.countStart(lane);
      return first.value;
    }
    return undefined;
  }

  /** Why {@link next} skips the jobs of a bucket; `undefined` if it does not. */
  obstacleOf(bucket: Bucket<Job>): 'quota' | 'keyLimit' | undefined {
    if (bucket.heldFor !== undefined && this.held.has(bucket.heldFor)) return 'quota';
    const use = bucket.key === undefined ? undefined : this.keys.get(bucket.key);
    return use !== undefined && this.isAtLimit(bucket, use) ? 'keyLimit' : undefined;
  }

  /** How many jobs with the bucket's key may run concurrently. */
  limitOf({ isSerial }: Bucket<Job>): number {
    return isSerial ? 1 : this.perKeyMax;
  }

  /** Counts a job that begins (1) or ends (-1) to use its key. */
  count(key: string | undefined, kind: 'running' | 'retrying', by: 1 | -1): void {
    if (key === undefined) return;
    const use = this.keys.get(key) ?? { running: 0, retrying: 0, lent: undefined, parked: new Set() };
    use[kind] += by;
    if (use.running + use.retrying === 0) this.keys.delete(key);
    else this.keys.set(key, use);
    if (by === -1) unpark(use);
  }

  /** Counts a running job that begins (1) or ends (-1) to wait for children. */
  countParent(key: string | undefined, depth: number, by: 1 | -1): void {
    const use = key === undefined ? undefined : this.keys.get(key);
    if (use === undefined) return;
    use.lent ??= new LentSlots();
    use.lent.add(depth, by);
    unpark(use);
  }

  /** Makes {@link next} skip a job, and those behind it in its bucket, until its submitter is released. */
  hold({ bucket }: Position<Job>, submitter: string): void {
    bucket.heldFor = submitter;
    if (!this.held.has(submitter)) this.held.set(submitter, new Set());
  }

  releaseUnless(isStillHeld: (submitter: string) => boolean): void {
    for (const [submitter, buckets] of this.held) {
      if (isStillHeld(submitter)) continue;
      this.held.delete(submitter);
      for (const bucket of buckets) bucket.lane.ring.push(bucket);
    }
  }

  setLimit(perKeyMax = Number.POSITIVE_INFINITY): void {
    if (perKeyMax > this.perKeyMax) for (const use of this.keys.values()) unpark(use);
    this.perKeyMax = perKeyMax;
  }

  private isAtLimit(bucket: Bucket<Job>, { running, retrying, lent }: KeyUse<Job>): boolean {
    const limit = this.limitOf(bucket);
    // A child inherits its parent's key, so it could never start while the waiting parent counted.
    const active = running - (lent?.availableAt(bucket.lane.depth) ?? 0);
    // With a limit of 1, later jobs also wait for one that is between two attempts.
    return active + (limit === 1 ? retrying : 0) >= limit;
  }

  /** A lane moves to the back when each of its keys has started a job, so a key gains nothing from having a lane to itself. */
  private countStart(lane: Lane<Job>): void {
    if (lane.startsLeft === 0) lane.startsLeft = lane.ring.length;
    lane.startsLeft -= 1;
    if (lane.startsLeft > 0) return;
    this.lanes = [...this.lanes.filter((each) => each !== lane), lane].sort((a, b) => a.priority - b.priority);
  }
}

export interface Ordering {
  readonly filter: string;
  /** 0 is the highest. */
  readonly priority: number;
  readonly key: string | undefined;
  /** The jobs without a key are served round-robin by this. */
  readonly submitter: string;
  readonly isSerial: boolean;
  readonly depth: number;
}

/** The jobs of one priority that can use the same slots. A job that waits for particular ones blocks no other lane. */
export interface Lane<Job> {
  readonly filter: string;
  readonly priority: number;
  readonly depth: number;
  size: number;
  /** Until the next lane of its priority is served. */
  startsLeft: number;
  readonly buckets: Map<string, Bucket<Job>>;
  /** The buckets that are not parked. It may contain empty ones. */
  readonly ring: Denque<Bucket<Job>>;
}

export interface Position<Job> {
  readonly bucket: Bucket<Job>;
  readonly handle: Deadline<Job>;
}

/** The jobs of one key in one lane. */
interface Bucket<Job> extends Pick<Ordering, 'key' | 'isSerial'> {
  readonly lane: Lane<Job>;
  readonly name: string;
  readonly jobs: DeadlineHeap<Job>;
  heldFor: string | undefined;
}

interface KeyUse<Job> {
  running: number;
  retrying: number;
  /** The part of `running` that waits for children. */
  lent: LentSlots | undefined;
  /** Buckets that wait until the counts change. */
  readonly parked: Set<Bucket<Job>>;
}

function unpark<Job>({ parked }: KeyUse<Job>): void {
  for (const bucket of parked) bucket.lane.ring.push(bucket);
  parked.clear();
}

import { type Deadline, DeadlineHeap, FixedQueue } from '../../base/index.js';

/**
 * The due jobs of one method, in the order in which they start: by priority, then round-robin by fairness key, then by
 * age. No operation visits the backlog.
 */
export class ReadyJobs<Job> {
  /** By priority. None is empty. */
  lanes: readonly Lane<Job>[] = [];
  private perKeyMax = Number.POSITIVE_INFINITY;
  private readonly keys = new Map<string, KeyUse<Job>>();

  /** Returns the job's position, for {@link remove}. The lowest `order` of a key is first. */
  add(job: Job, order: number, { filter, priority, key, submitter, isSerial }: Ordering): Position<Job> {
    let lane = this.lanes.find((each) => each.filter === filter && each.priority === priority);
    if (lane === undefined) {
      lane = { filter, priority, size: 0, buckets: new Map(), ring: new FixedQueue() };
      this.lanes = [...this.lanes, lane].sort((a, b) => a.priority - b.priority);
    }
    const name = key === undefined ? submitter : ` ${key}`;
    let bucket = lane.buckets.get(name);
    if (bucket === undefined) {
      bucket = { lane, name, key, isSerial, jobs: new DeadlineHeap() };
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

  /** The next job of a lane whose key is below its limit. The caller has to remove it. */
  next(lane: Lane<Job>): Job | undefined {
    for (let bucket = lane.ring.shift(); bucket !== undefined; bucket = lane.ring.shift()) {
      const first = bucket.jobs.peek();
      if (first === undefined) continue;
      const use = bucket.key === undefined ? undefined : this.keys.get(bucket.key);
      const limit = bucket.isSerial ? 1 : this.perKeyMax;
      // With a limit of 1, later jobs also wait for one that is between two attempts.
      if (use !== undefined && use.running + (limit === 1 ? use.retrying : 0) >= limit) {
        use.parked.add(bucket);
        continue;
      }
      lane.ring.push(bucket);
      if (this.lanes.length > 1) this.moveToBack(lane);
      return first.value;
    }
    return undefined;
  }

  /** Counts a job that begins (1) or ends (-1) to use its key. */
  count(key: string | undefined, kind: 'running' | 'retrying', by: 1 | -1): void {
    if (key === undefined) return;
    const use = this.keys.get(key) ?? { running: 0, retrying: 0, parked: new Set() };
    use[kind] += by;
    if (use.running + use.retrying === 0) this.keys.delete(key);
    else this.keys.set(key, use);
    if (by === -1) unpark(use);
  }

  setLimit(perKeyMax = Number.POSITIVE_INFINITY): void {
    if (perKeyMax > this.perKeyMax) for (const use of this.keys.values()) unpark(use);
    this.perKeyMax = perKeyMax;
  }

  private moveToBack(lane: Lane<Job>): void {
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
}

/** The jobs with the same filter and priority. A job that waits for particular workers blocks no other lane. */
export interface Lane<Job> {
  readonly filter: string;
  readonly priority: number;
  size: number;
  readonly buckets: Map<string, Bucket<Job>>;
  /** The buckets that are not parked. It may contain empty ones. */
  readonly ring: FixedQueue<Bucket<Job>>;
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
}

interface KeyUse<Job> {
  running: number;
  retrying: number;
  /** Buckets that wait until one of the counts falls. */
  readonly parked: Set<Bucket<Job>>;
}

function unpark<Job>({ parked }: KeyUse<Job>): void {
  for (const bucket of parked) bucket.lane.ring.push(bucket);
  parked.clear();
}

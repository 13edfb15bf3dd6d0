import { type Deadline, DeadlineHeap, Tally, TokenBucket } from '../../base/index.js';
import { hasEnded, JOB_PRIORITIES, type JobSettings, type JobState } from '../protocol/status.js';
import type { ChildLinks, ParentLinks } from './family-links.js';
import { JobCounts } from './job-counts.js';
import { type Lane, type Position, ReadyJobs } from './ready-jobs.js';
import { type Account, depthOf, type JobRecord, linkOf, ownAccountOf, ownerOf, type Sharing } from './record.js';
import { Retention } from './retention.js';

/** The leader's index of the jobs of one method. The records themselves stay in the store. */
export class JobQueue {
  readonly method: string;
  /** The identity whose share of the table of methods it uses. */
  readonly creator: string;
  readonly entries = new Map<string, JobEntry>();
  readonly ready = new ReadyJobs<JobEntry>();
  /** The waiting jobs that have left `ready`, but have no suitable worker yet. They hold their keys. */
  readonly setAside = new Map<JobEntry, SetAsideJob>();
  /** The number of jobs whose result exceeded the share of their submitter, by submitter. */
  readonly overQuota = new Tally();
  readonly counts: Record<JobState, number> = {
    waiting: 0,
    delayed: 0,
    running: 0,
    succeeded: 0,
    failed: 0,
    interrupted: 0,
    cancelled: 0,
  };
  readonly waitingCounts = new JobCounts();
  /** The outcomes since this director began to lead. */
  readonly outcomes = new Tally();
  /** The jobs that have not ended, by filter. */
  readonly filters = new Map<string, number>();
  /** The latest failed or interrupted jobs, newest first. */
  failures: readonly JobEntry[] = [];
  settings = DEFAULT_SETTINGS;
  rate: TokenBucket | undefined;
  bytes = 0;
  readonly bytesBySubmitter = new Tally();
  lastSequence = 0;
  hasHadSerialJobs = false;
  readonly retention = new Retention<JobEntry>();
  /** These are ordered by `JobRecord.atMs`. */
  private readonly waiting = new DeadlineHeap<JobEntry>();
  private readonly delayed = new DeadlineHeap<JobEntry>();

  constructor(method: string, creator: string) {
    this.method = method;
    this.creator = creator;
  }

  /** The wall-clock time since which the oldest due job has waited. */
  get waitingSinceMs(): number {
    return this.waiting.nextMs();
  }

  /** The wall-clock time at which the next job becomes due or expires. */
  get nextEventMs(): number {
    return Math.min(this.delayed.nextMs(), this.retention.nextMs(this.settings) + EXPIRY_BATCH_MS);
  }

  /** A worker that many jobs avoid is left idle, so that it does not fail the whole backlog once. */
  get maySetAside(): boolean {
    return this.setAside.size < SET_ASIDE_MAX;
  }

  /** The jobs that are now waiting or delayed. The queue may change while a caller visits them. */
  *backlog(): Generator<JobEntry> {
    for (const times of [this.waiting.toArray(), this.delayed.toArray()]) {
      for (const { value } of times) yield value;
    }
  }

  /** The lane of a waiting job, even if the job is set aside. */
  laneOf(entry: JobEntry): Lane<JobEntry> {
    return (entry.position?.bucket ?? (this.setAside.get(entry) as SetAsideJob)).lane;
  }

  configure(changes: Partial<JobSettings>): void {
    const settings = { ...this.settings, ...changes };
    const { ratePerSecond } = settings;
    // The burst only makes up for late timers.
    const burst = Math.max(1, ratePerSecond / 20);
    if (ratePerSecond !== this.settings.ratePerSecond)
      this.rate = ratePerSecond === 0 ? undefined : new TokenBucket(ratePerSecond, burst);
    this.settings = JSON.stringify(settings) === JSON.stringify(DEFAULT_SETTINGS) ? DEFAULT_SETTINGS : settings;
  }

  /** Adds an entry to the indexes of its record's state. */
  index(entry: JobEntry, record: JobRecord): void {
    const { state, atMs, claim } = record;
    const { fairnessKey: key, filter = '', priority = 'normal', isSerial = false } = record.policy;
    entry.state = state;
    this.hasHadSerialJobs ||= isSerial;
    if (hasEnded(state)) this.retention.add(entry, atMs);
    else entry.time = this.heapOf(state)?.add(atMs, entry);
    this.count(entry, record, 1);
    if (state === 'delayed') entry.attemptEndedAtMs = record.attempts.at(-1)?.endedAtMs;
    if (state === 'waiting') {
      const ordering = {
        filter,
        priority: JOB_PRIORITIES.indexOf(priority),
        key,
        submitter: ownerOf(record),
        isSerial,
        depth: depthOf(record),
      };
      entry.position = this.ready.add(entry, orderOf(record), ordering);
    } else if (state === 'delayed' && claim !== undefined) {
      entry.isRetrying = true;
      this.ready.count(key, 'retrying', 1);
    } else if (state === 'failed' || state === 'interrupted') {
      this.failures = [entry, ...this.failures]
        .sort((a, b) => (b.time?.deadlineMs ?? 0) - (a.time?.deadlineMs ?? 0))
        .slice(0, FAILURES_MAX);
    }
  }

  /** Undoes {@link index}. */
  unindex(entry: JobEntry, record: JobRecord): void {
    if (hasEnded(entry.state)) this.retention.remove(entry);
    else if (entry.time !== undefined) this.heapOf(entry.state)?.remove(entry.time);
    if (entry.position !== undefined) this.ready.remove(entry.position);
    if (this.setAside.delete(entry)) this.ready.count(entry.fairnessKey, 'running', -1);
    if (entry.isRetrying) this.ready.count(record.policy.fairnessKey, 'retrying', -1);
    if (this.failures.includes(entry)) this.failures = this.failures.filter((other) => other !== entry);
    this.count(entry, record, -1);
    entry.position = undefined;
    entry.isRetrying = false;
    entry.isKeptForParents = false;
  }

  /** Moves a job from `ready` to `setAside`. */
  putAside(entry: JobEntry, job: SetAsideJob): void {
    this.ready.remove(entry.position as Position<JobEntry>);
    entry.position = undefined;
    this.ready.count(entry.fairnessKey, 'running', 1);
    this.setAside.set(entry, job);
  }

  /** See {@link ReadyJobs.hold}. */
  hold(entry: JobEntry, submitter: string): void {
    this.ready.hold(entry.position as Position<JobEntry>, submitter);
  }

  /** A delayed job whose time has come. */
  due(wallMs: number): JobEntry | undefined {
    return this.delayed.nextMs() <= wallMs ? this.delayed.peek()?.value : undefined;
  }

  /** Exempts an expired job from deletion, until {@link release}. */
  keepForParents(entry: JobEntry): void {
    this.retention.remove(entry);
    entry.isKeptForParents = true;
  }

  release(entry: JobEntry): void {
    if (entry.isKeptForParents) this.retention.move(entry);
    entry.isKeptForParents = false;
  }

  private count({ state }: JobEntry, record: JobRecord, by: 1 | -1): void {
    const { filter } = record.policy;
    this.counts[state] += by;
    if (state === 'waiting') this.waitingCounts.add(record, by);
    if (filter === undefined || hasEnded(state)) return;
    const count = (this.filters.get(filter) ?? 0) + by;
    if (count === 0) this.filters.delete(filter);
    else this.filters.set(filter, count);
  }

  private heapOf(state: JobState): DeadlineHeap<JobEntry> | undefined {
    return state === 'waiting' || state === 'delayed' ? this[state] : undefined;
  }
}

/** A job in the index. */
export class JobEntry {
  readonly queue: JobQueue;
  readonly id: string;
  readonly sequence: number;
  readonly submittedAtMs: number;
  readonly fairnessKey: string | undefined;
  readonly submitter: Account;
  /** The submitter of its root. */
  account: Account;
  readonly sharing: Sharing;
  state: JobState = 'waiting';
  bytes = 0;
  time: Deadline<JobEntry> | undefined = undefined;
  position: Position<JobEntry> | undefined = undefined;
  isRetrying = false;
  /** When the attempt before its latest delay ended. */
  attemptEndedAtMs: number | undefined = undefined;
  /** How many times in a row workers have declined it. */
  declines = 0;
  /** The links of the workers that have rejected its input. */
  rejectedBy: readonly string[] | undefined = undefined;
  mayHaveRunSinceBackup = false;
  asParent: ParentLinks<JobEntry> | undefined = undefined;
  asChild: ChildLinks<JobEntry> | undefined = undefined;
  /** Whether it has expired, but a parent still needs it. */
  isKeptForParents = false;

  constructor(queue: JobQueue, id: string, record: JobRecord) {
    this.queue = queue;
    this.id = id;
    this.sequence = record.sequence;
    this.submittedAtMs = record.submittedAtMs;
    this.fairnessKey = record.policy.fairnessKey;
    this.submitter = ownAccountOf(record);
    this.account = linkOf(record)?.account ?? this.submitter;
    this.sharing = record.sharing;
  }

  get method(): string {
    return this.queue.method;
  }
}

export interface SetAsideJob {
  readonly record: JobRecord;
  /** See `needsOf`. */
  needs: string | undefined;
  readonly lane: Lane<JobEntry>;
  readonly sinceMs: number;
}

/** The position of a waiting job within its key, lowest first. The jobs that have started before precede the others. */
function orderOf({ sequence, claim }: JobRecord): number {
  return claim === undefined ? sequence : sequence - Number.MAX_SAFE_INTEGER;
}

export const DEFAULT_SETTINGS: JobSettings = {
  paused: false,
  ratePerSecond: 0,
  keepMs: 7 * 86_400_000,
  keepCount: 100_000,
};
/** Expired jobs are deleted this much later, so that they share a write. */
const EXPIRY_BATCH_MS = 100;
const FAILURES_MAX = 5;
const SET_ASIDE_MAX = 100;

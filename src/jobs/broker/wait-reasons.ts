import type { WorkSlices } from '../../base/index.js';
import type { JobBacklog, JobWaitKind, JobWaitReason } from '../protocol/wait-reason.js';
import type { Claims } from './claims.js';
import type { JobEntry, JobQueue } from './job-queue.js';
import type { JobQuota } from './job-quota.js';
import type { Placement } from './placement.js';
import { isSuspect } from './suspects.js';
import type { UnservedWatch } from './unserved-watch.js';
import type { JobKind, PoolObstacle } from './worker-pool.js';

export interface WaitSources {
  readonly quota: JobQuota;
  readonly placement: Placement;
  readonly claims: Claims;
  readonly unserved: UnservedWatch;
}

/**
 * Explains why jobs do not start, by asking the objects that the dispatcher asks. It reads no record. An instance serves one
 * request, during which it examines the workers of each lane once.
 */
export class WaitReasons {
  private readonly sources: WaitSources;
  private readonly obstacles = new Map<JobKind, PoolObstacle | undefined>();

  constructor(sources: WaitSources) {
    this.sources = sources;
  }

  /** `undefined` unless the job is waiting or delayed. */
  of(entry: JobEntry): JobWaitReason | undefined {
    const { state, queue, time } = entry;
    if (time === undefined) return undefined;
    if (state === 'delayed') return this.ofDelayed(entry, time.deadlineMs);
    if (state !== 'waiting') return undefined;
    const kind = this.kindOf(entry);
    const sinceMs = time.deadlineMs;
    if (kind === 'rateLimit') return { kind, sinceMs, limit: queue.settings.ratePerSecond };
    if (kind === 'keyLimit')
      return { kind, sinceMs, limit: entry.position && queue.ready.limitOf(entry.position.bucket) };
    const { filter } = queue.laneOf(entry);
    const unservedSinceMs = this.sources.unserved.sinceMs(queue.method, filter) ?? sinceMs;
    const reason = { kind, sinceMs: Math.max(sinceMs, unservedSinceMs) };
    return filter !== '' && DEPENDS_ON_FILTER.has(kind) ? { ...reason, filter } : reason;
  }

  /**
   * Counts the reasons of a method's jobs, the most frequent first. It yields to the event loop on the way.
   *
   * @param isShown whether the reply may name a filter. The jobs with other filters are counted together.
   */
  async ofBacklog(queue: JobQueue, isShown: (filter: string) => boolean, slices: WorkSlices): Promise<JobBacklog[]> {
    const exact: Groups = new Map();
    for (const entry of queue.backlog()) {
      if (slices.isOver) await slices.next();
      const reason = this.of(entry);
      if (reason !== undefined) count(exact, reason, 1);
    }
    const shown: Groups = new Map();
    let filtersLeft = FILTERS_MAX;
    for (const { jobs, filter, ...reason } of largestFirst(exact)) {
      const isNamed = filter !== undefined && filtersLeft > 0 && isShown(filter);
      if (isNamed) filtersLeft -= 1;
      count(shown, isNamed ? { ...reason, filter } : reason, jobs);
    }
    return largestFirst(shown);
  }

  private ofDelayed(entry: JobEntry, untilMs: number): JobWaitReason {
    const sinceMs = entry.attemptEndedAtMs ?? entry.submittedAtMs;
    // The leader tries these two again and again, so their due time says nothing.
    if (this.sources.claims.isStopping(entry)) return { kind: 'stopping', sinceMs };
    if (entry.declines > 0) return { kind: 'declined', sinceMs };
    return { kind: entry.isRetrying ? 'backoff' : 'delay', sinceMs, untilMs };
  }

  private kindOf(entry: JobEntry): JobWaitKind {
    const { queue, position } = entry;
    if (queue.settings.paused) return 'paused';
    const lane = queue.laneOf(entry);
    const ofWorkers = this.obstacles.getOrInsertComputed(lane, () => this.sources.placement.obstacleFor(queue, lane));
    if (ofWorkers === 'noWorker' || ofWorkers === 'noMatch') return ofWorkers;
    if (!this.sources.quota.allowsAttempts()) return 'storeFull';
    const obstacle = (position && queue.ready.obstacleOf(position.bucket)) ?? ofWorkers;
    if (obstacle !== undefined) return obstacle;

    // A worker is free, but not for a job with an earlier attempt, or for those behind too many such jobs.
    const setAside = queue.setAside.get(entry);
    if (setAside !== undefined) return isSuspect(setAside.record) ? 'isolation' : 'otherWorker';
    if (!queue.maySetAside) return 'otherWorker';
    return queue.rate === undefined ? 'starting' : 'rateLimit';
  }
}

/** By kind, and then by the filter or the limit. No kind has both. */
type Groups = Map<JobWaitKind, Map<string | number | undefined, Group>>;
type Group = { -readonly [Field in keyof JobBacklog]: JobBacklog[Field] };

function count(groups: Groups, reason: JobWaitReason, jobs: number): void {
  const { kind, filter, limit, sinceMs, untilMs } = reason;
  const group = groups
    .getOrInsertComputed(kind, () => new Map())
    .getOrInsertComputed(filter ?? limit, () => ({ ...reason, jobs: 0 }));
  group.jobs += jobs;
  group.sinceMs = Math.min(group.sinceMs, sinceMs);
  if (untilMs !== undefined) group.untilMs = Math.min(group.untilMs ?? untilMs, untilMs);
}

function largestFirst(groups: Groups): JobBacklog[] {
  return [...groups.values()].flatMap((ofKind) => [...ofKind.values()]).sort((a, b) => b.jobs - a.jobs);
}

const DEPENDS_ON_FILTER: ReadonlySet<JobWaitKind> = new Set(['noMatch', 'unready', 'unresponsive', 'slots']);
/** Per method, which bounds the size of a reply. */
const FILTERS_MAX = 5;

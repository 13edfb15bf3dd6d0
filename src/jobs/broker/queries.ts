import { type Clock, KeyedSemaphore, pause, RpcError, WorkSlices, waitAtMost } from '../../base/index.js';
import type { CallPeer } from '../../rpc/index.js';
import {
  BATCH_BYTES,
  type ChildrenRequest,
  type GetRequest,
  HOLD_MS,
  type JobPosition,
  type JobUpdate,
  LIST_LIMIT_DEFAULT,
  type ListRequest,
  type StampedRef,
  unknownJob,
  type WaitRequest,
} from '../protocol/messages.js';
import { ADMINISTER, foreignJob } from '../protocol/permissions.js';
import { hasEnded, type JobQueueStatus, type JobStatus } from '../protocol/status.js';
import type { Claims } from './claims.js';
import { type JobAccess, mayInvestigate, maySeeFilter, type Requester, requesterOf } from './job-access.js';
import type { JobEntry } from './job-queue.js';
import { attemptsFor, statusFor, summaryFor } from './job-status.js';
import type { JobTable } from './job-table.js';
import { nameOf, submitterOf } from './record.js';
import { WaitReasons, type WaitSources } from './wait-reasons.js';

/** Answers the requests that change nothing. What it returns may not be committed yet. */
export class Queries {
  private readonly table: JobTable;
  private readonly claims: Claims;
  private readonly clock: Clock;
  private readonly access: JobAccess;
  private readonly sources: WaitSources;
  private readonly scans = new KeyedSemaphore();

  constructor(table: JobTable, clock: Clock, access: JobAccess, sources: WaitSources) {
    this.table = table;
    this.claims = sources.claims;
    this.sources = sources;
    this.clock = clock;
    this.access = access;
  }

  /** Everything that the peer may know about a job. @throws RpcError `FORBIDDEN` */
  get(request: GetRequest, peer: CallPeer): JobUpdate {
    const found = this.update(request, peer, 0);
    if (found.lacks !== undefined) throw foreignJob(request.method);
    const entry = this.table.findStamped(request);
    if (entry === undefined || found.status === undefined) return found;
    const record = this.claims.recordOf(entry);
    const status = withWaitReason(found.status, entry, new WaitReasons(this.sources));
    const requester = requesterOf(peer, request.askedWith);
    const update = { ...found, status, attempts: attemptsFor(requester, entry, record) };
    if (request.withInput !== true) return update;
    if (!mayInvestigate(entry, requester)) {
      const message = `only ${submitterOf(record)} and administrators may read the input of this job`;
      throw RpcError.of('FORBIDDEN', message, { details: { right: ADMINISTER } });
    }
    return {
      ...update,
      input: entry.state === 'succeeded' ? undefined : this.table.messageOf(entry, record),
    };
  }

  /** The reply to a change. */
  brief(ref: StampedRef, peer: CallPeer): JobUpdate {
    const entry = this.table.findStamped(ref);
    // While the change was committed, another submitter may have taken the id.
    if (entry === undefined || !this.access.mayReach(entry, ref, peer)) return { at: 0 };
    return { at: 0, status: this.summary(entry, requesterOf(peer, ref.askedWith)) };
  }

  /** A job without `seen` has news only when it has ended. */
  async wait({ jobs, isBrief }: WaitRequest, peer: CallPeer, signal?: AbortSignal): Promise<JobUpdate[]> {
    const hasNews = (job: (typeof jobs)[number]): boolean => {
      const entry = this.table.findStamped(job);
      if (entry === undefined || hasEnded(entry.state) || !peer.may(`call:${job.method}`)) return true;
      if (!this.access.mayReach(entry, job, peer)) return true;
      return job.seen !== undefined && (this.claims.running.get(entry)?.progress?.seen ?? job.seen) !== job.seen;
    };
    if (!jobs.some(hasNews)) {
      const entries = jobs.map((job) => this.table.find(job) as JobEntry);
      const followed = new Set(entries.filter((_, at) => jobs[at]?.seen !== undefined));
      const { promise, resolve } = Promise.withResolvers<void>();
      const stop = this.table.listen(entries, (entry) => (hasEnded(entry.state) || followed.has(entry)) && resolve());
      await waitAtMost(this.clock, HOLD_MS, promise, signal);
      stop();
    }
    const updates: JobUpdate[] = [];
    let bytes = 0;
    for (const [at, job] of jobs.entries()) {
      if (!hasNews(job)) continue;
      const update = this.update(job, peer, at, isBrief);
      bytes += (update.output?.length ?? 0) + (update.status?.error === undefined ? STATUS_BYTES : ERROR_BYTES);
      if (bytes > BATCH_BYTES && updates.length > 0) break;
      updates.push(update);
      if (job.stamp !== undefined) this.onRead(job, peer);
    }
    return updates;
  }

  list(request: ListRequest, requester: Requester, signal?: AbortSignal): Promise<JobStatus[]> {
    const { method, state, fairnessKey, after = 0, limit } = request;
    const jobs = (): Iterable<JobEntry> => this.table.queues.get(method)?.entries.values() ?? [];
    const matches = (entry: JobEntry): boolean =>
      (state === undefined || entry.state === state) &&
      (fairnessKey === undefined || entry.fairnessKey === fairnessKey);
    const scan = { jobs, matches, requester, after: { method, sequence: after }, limit };
    return this.inTurn(requester.peer, signal, () => this.page(scan));
  }

  /** @throws RpcError `FORBIDDEN`, `JOB_UNKNOWN` */
  children(request: ChildrenRequest, peer: CallPeer, signal?: AbortSignal): Promise<JobStatus[]> {
    const { state, after, limit, askedWith } = request;
    const parent = this.table.findStamped(request);
    if (parent === undefined) throw unknownJob(request);
    this.access.demand(parent, request, peer);
    const jobs = (): Iterable<JobEntry> => parent.asParent?.children ?? [];
    const matches = (entry: JobEntry): boolean => state === undefined || entry.state === state;
    const scan = { jobs, matches, requester: requesterOf(peer, askedWith), after, limit };
    return this.inTurn(peer, signal, () => this.page(scan));
  }

  /** Each certificate has one scan at a time. */
  private inTurn<Result>(
    peer: CallPeer,
    signal: AbortSignal | undefined,
    scan: () => Promise<Result>,
  ): Promise<Result> {
    return this.scans.run(peer.fingerprint, async () => {
      await pause(this.clock, 0);
      signal?.throwIfAborted();
      return await scan();
    });
  }

  /** Only the last page is shorter than the limit, so this scans again if jobs have changed or expired meanwhile. */
  private async page(scan: Scan): Promise<JobStatus[]> {
    const { matches, requester, limit = LIST_LIMIT_DEFAULT } = scan;
    const found = await this.first(scan, limit);
    const reasons = new WaitReasons(this.sources);
    const slices = new WorkSlices(this.clock);
    const page: JobStatus[] = [];
    for (const entry of found) {
      if (slices.isOver) await slices.next();
      if (this.table.find(entry) !== entry || !matches(entry)) continue;
      page.push(withWaitReason(this.summary(entry, requester, true), entry, reasons));
    }
    if (found.length < limit || page.length === limit) return page;
    return [...page, ...(await this.page({ ...scan, after: found.at(-1), limit: limit - page.length }))];
  }

  /** Visits all the jobs, and yields to the event loop on the way. */
  private async first({ jobs, matches, requester, after }: Scan, count: number): Promise<JobEntry[]> {
    let found: JobEntry[] = [];
    let visited = 0;
    let last: JobEntry | undefined;
    for (const entry of jobs()) {
      const isInRange =
        (after === undefined || compare(entry, after) > 0) && (last === undefined || compare(entry, last) < 0);
      if (isInRange && matches(entry) && this.access.mayUse(entry, requester)) found.push(entry);
      if (++visited % LIST_SLICE > 0) continue;
      found = found.sort(compare).slice(0, count);
      last = found[count - 1] ?? last;
      await pause(this.clock, 0);
    }
    return found.sort(compare).slice(0, count);
  }

  queues(requester: Requester, signal?: AbortSignal): Promise<JobQueueStatus[]> {
    const { peer } = requester;
    return this.inTurn(peer, signal, async () => {
      const queues = [...this.table.queues.values()].filter(({ method }) => peer.may(`call:${method}`));
      const reasons = new WaitReasons(this.sources);
      const slices = new WorkSlices(this.clock);
      const statuses: JobQueueStatus[] = [];
      for (const queue of queues.sort((a, b) => (a.method < b.method ? -1 : 1))) {
        const { method, settings, counts, bytes, waitingCounts } = queue;
        const failures = queue.failures
          .filter((entry) => this.access.mayUse(entry, requester))
          .map((entry) => this.summary(entry, requester));
        const status = { method, ...settings, counts: { ...counts }, bytes, failures };
        const backlog = await reasons.ofBacklog(
          queue,
          (filter) => maySeeFilter(waitingCounts, filter, requester),
          slices,
        );
        statuses.push({ ...status, backlog });
      }
      return statuses;
    });
  }

  private update(ref: StampedRef, peer: CallPeer, at: number, isBrief = false): JobUpdate {
    if (!peer.may(`call:${ref.method}`)) return { at, lacks: `call:${ref.method}` };
    const entry = this.table.findStamped(ref);
    if (entry === undefined) return { at };
    if (!this.access.mayReach(entry, ref, peer)) return { at, lacks: ADMINISTER };
    const record = this.claims.recordOf(entry);
    if (isBrief && entry.state === 'succeeded') return { at, output: this.table.messageOf(entry, record) };
    const status = statusFor(requesterOf(peer, ref.askedWith), entry, record);
    if (entry.state === 'succeeded') return { at, status, output: this.table.messageOf(entry, record) };
    const progress = this.claims.running.get(entry)?.progress;
    return { at, status, ...(progress && { output: progress.output, seen: progress.seen }) };
  }

  /** Notes that a parent has received a child's result. A client that has submitted a duplicate of the child is no parent. */
  private onRead(ref: StampedRef, peer: CallPeer): void {
    const entry = this.table.findStamped(ref);
    if (entry?.asChild === undefined) return;
    if (peer.role === 'worker' || submitterOf(this.claims.recordOf(entry)) === nameOf(peer))
      entry.asChild.isResultRead = entry.state === 'succeeded';
  }

  private summary(entry: JobEntry, requester: Requester, quotesOwnInput = false): JobStatus {
    return summaryFor(requester, entry, this.claims.recordOf(entry), quotesOwnInput);
  }
}

interface Scan {
  readonly jobs: () => Iterable<JobEntry>;
  readonly matches: (entry: JobEntry) => boolean;
  readonly requester: Requester;
  readonly after: JobPosition | undefined;
  readonly limit: number | undefined;
}

/** The reason names the filter only if the status does. */
function withWaitReason(status: JobStatus, entry: JobEntry, reasons: WaitReasons): JobStatus {
  const found = reasons.of(entry);
  if (found === undefined) return status;
  const { filter: _, ...withoutFilter } = found;
  return { ...status, waitReason: status.filter === undefined ? withoutFilter : found };
}

/** The order of lists. */
function compare(a: JobPosition, b: JobPosition): number {
  if (a.method === b.method) return a.sequence - b.sequence;
  return a.method < b.method ? -1 : 1;
}

const STATUS_BYTES = 200;
const ERROR_BYTES = 2_000;
const LIST_SLICE = 20_000;

import { type Clock, KeyedSemaphore, pause, RpcError, WorkSlices, waitAtMost } from '../../base/index.js';
import type { CallPeer } from '../../rpc/index.js';
import {
  type AskedWith,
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
import { ADMINISTER } from '../protocol/permissions.js';
import { hasEnded, type JobQueueStatus, type JobStatus } from '../protocol/status.js';
import type { Claims } from './claims.js';
import {
  attemptsFor,
  checkCaller,
  demandForJob,
  isForOtherUser,
  mayInvestigate,
  maySeeFilter,
  statusFor,
  summaryFor,
} from './job-access.js';
import type { JobGuard } from './job-guard.js';
import type { JobEntry } from './job-queue.js';
import type { JobTable } from './job-table.js';
import { type JobRecord, nameOf, submitterOf } from './record.js';
import { WaitReasons, type WaitSources } from './wait-reasons.js';

/** Answers the requests that change nothing. What it returns may not be committed yet. */
export class Queries {
  private readonly table: JobTable;
  private readonly claims: Claims;
  private readonly clock: Clock;
  private readonly guard: JobGuard;
  private readonly sources: WaitSources;
  private readonly scans = new KeyedSemaphore();

  constructor(table: JobTable, clock: Clock, guard: JobGuard, sources: WaitSources) {
    this.table = table;
    this.claims = sources.claims;
    this.sources = sources;
    this.clock = clock;
    this.guard = guard;
  }

  /** Everything that the peer may know about a job. @throws RpcError `FORBIDDEN` */
  get(request: GetRequest, peer: CallPeer): JobUpdate {
    const found = this.update(request, peer, 0);
    demandForJob(peer, found.lacks);
    const entry = this.table.findStamped(request);
    if (entry === undefined || found.status === undefined) return found;
    const record = this.claims.recordOf(entry);
    const status = withWaitReason(found.status, entry, new WaitReasons(this.sources));
    const update = { ...found, status, attempts: attemptsFor(peer, record) };
    if (request.withInput !== true) return update;
    if (!mayInvestigate(record, peer)) {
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
    return { at: 0, status: entry && this.summary(entry, peer, ref.askedWith) };
  }

  /** A job without `seen` has news only when it has ended. */
  async wait({ jobs, isBrief }: WaitRequest, peer: CallPeer, signal?: AbortSignal): Promise<JobUpdate[]> {
    const hasNews = (job: (typeof jobs)[number]): boolean => {
      const entry = this.table.findStamped(job);
      if (entry === undefined || hasEnded(entry.state) || !peer.may(`call:${job.method}`)) return true;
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

  list(
    request: ListRequest & Pick<StampedRef, 'askedWith'>,
    peer: CallPeer,
    signal?: AbortSignal,
  ): Promise<JobStatus[]> {
    const { method, state, fairnessKey, after = 0, limit, askedWith } = request;
    const matches = (entry: JobEntry): boolean =>
      entry.sequence > after &&
      (state === undefined || entry.state === state) &&
      (fairnessKey === undefined || entry.fairnessKey === fairnessKey);
    return this.page(
      { jobs: this.table.queues.get(method)?.entries.values(), matches, limit, askedWith },
      peer,
      signal,
    );
  }

  /** @throws RpcError `FORBIDDEN`, `JOB_UNKNOWN` */
  children(request: ChildrenRequest, peer: CallPeer, signal?: AbortSignal): Promise<JobStatus[]> {
    const { state, after, limit, askedWith } = request;
    const parent = this.table.findStamped(request);
    if (parent === undefined) throw unknownJob(request);
    const record = this.claims.recordOf(parent);
    demandForJob(peer, this.guard.missingToRead(parent, record, peer));
    checkCaller(request, record, peer);
    const matches = (entry: JobEntry): boolean =>
      (after === undefined || compare(entry, after) > 0) && (state === undefined || entry.state === state);
    return this.page({ jobs: parent.asParent?.children, matches, limit, askedWith }, peer, signal);
  }

  private page(scan: Scan, peer: CallPeer, signal: AbortSignal | undefined): Promise<JobStatus[]> {
    return this.inTurn(peer, signal, () => this.scan(scan, peer));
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

  /** Visits all the jobs, and yields to the event loop on the way. */
  private async scan(
    { jobs = [], matches, limit = LIST_LIMIT_DEFAULT, askedWith }: Scan,
    peer: CallPeer,
  ): Promise<JobStatus[]> {
    const first = (entries: JobEntry[]): JobEntry[] => entries.sort(compare).slice(0, limit);
    let found: JobEntry[] = [];
    let visited = 0;
    let last: JobEntry | undefined;
    for (const entry of jobs) {
      if ((last === undefined || compare(entry, last) < 0) && matches(entry)) found.push(entry);
      if (++visited % LIST_SLICE > 0) continue;
      found = first(found);
      last = found[limit - 1] ?? last;
      await pause(this.clock, 0);
    }
    const reasons = new WaitReasons(this.sources);
    const slices = new WorkSlices(this.clock);
    const page: JobStatus[] = [];
    for (const entry of found.sort(compare)) {
      if (page.length === limit) break;
      if (slices.isOver) await slices.next();
      if (this.table.find(entry) !== entry || !matches(entry)) continue;
      page.push(withWaitReason(this.summary(entry, peer, askedWith, true), entry, reasons));
    }
    return page;
  }

  queues(peer: CallPeer, askedWith: AskedWith, signal?: AbortSignal): Promise<JobQueueStatus[]> {
    return this.inTurn(peer, signal, async () => {
      const queues = [...this.table.queues.values()].filter(({ method }) => peer.may(`call:${method}`));
      const reasons = new WaitReasons(this.sources);
      const slices = new WorkSlices(this.clock);
      const statuses: JobQueueStatus[] = [];
      for (const queue of queues.sort((a, b) => (a.method < b.method ? -1 : 1))) {
        const { method, settings, counts, bytes, waitingCounts } = queue;
        const failures = queue.failures.map((entry) => this.summary(entry, peer, askedWith));
        const status = { method, ...settings, counts: { ...counts }, bytes, failures };
        const backlog = await reasons.ofBacklog(queue, (filter) => maySeeFilter(waitingCounts, filter, peer), slices);
        statuses.push({ ...status, backlog });
      }
      return statuses;
    });
  }

  private update(ref: StampedRef, peer: CallPeer, at: number, isBrief = false): JobUpdate {
    if (!peer.may(`call:${ref.method}`)) return { at, lacks: `call:${ref.method}` };
    const entry = this.table.findStamped(ref);
    if (entry === undefined) return { at };
    const record = this.claims.recordOf(entry);
    const lacks = this.guard.missingToRead(entry, record, peer);
    if (lacks !== undefined) return { at, lacks };
    checkCaller(ref, record, peer);
    if (isBrief && entry.state === 'succeeded') return { at, output: this.table.messageOf(entry, record) };
    const status = this.shown(statusFor(peer, entry, record), entry, record, peer);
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

  private summary(
    entry: JobEntry,
    peer: CallPeer,
    askedWith: AskedWith | undefined,
    quotesOwnInput = false,
  ): JobStatus {
    const record = this.claims.recordOf(entry);
    if (isForOtherUser(record, askedWith))
      return withoutUser(summaryFor(peer, entry, { ...record, error: undefined }, undefined, false));
    // A parent's children may have methods that the peer cannot call.
    const call = `call:${entry.method}`;
    const missing = peer.may(call) ? this.guard.missingToRead(entry, record, peer) : call;
    const status = summaryFor(peer, entry, record, missing, quotesOwnInput && submitterOf(record) === nameOf(peer));
    return this.shown(status, entry, record, peer);
  }

  /** Only those who may change a job see its user, because that rule also protects a job whose handler has not run yet. */
  private shown(status: JobStatus, entry: JobEntry, record: JobRecord, peer: CallPeer): JobStatus {
    const isOpen = status.user === undefined || this.guard.missingToChange(entry, record, peer) === undefined;
    return isOpen ? status : withoutUser(status);
  }
}

interface Scan {
  readonly jobs: Iterable<JobEntry> | undefined;
  readonly matches: (entry: JobEntry) => boolean;
  readonly limit: number | undefined;
  readonly askedWith: AskedWith | undefined;
}

/** The reason names the filter only if the status does. */
function withWaitReason(status: JobStatus, entry: JobEntry, reasons: WaitReasons): JobStatus {
  const found = reasons.of(entry);
  if (found === undefined) return status;
  const { filter: _, ...withoutFilter } = found;
  return { ...status, waitReason: status.filter === undefined ? withoutFilter : found };
}

/** By default, a gateway's user is also the fairness key. A filter may name the user too. */
function withoutUser(status: JobStatus): JobStatus {
  const { user, fairnessKey, filter: _, ...rest } = status;
  return { ...rest, user: undefined, fairnessKey: fairnessKey === user ? undefined : fairnessKey };
}

/** The order of lists. */
function compare(a: JobPosition, b: JobPosition): number {
  if (a.method === b.method) return a.sequence - b.sequence;
  return a.method < b.method ? -1 : 1;
}

const STATUS_BYTES = 200;
const ERROR_BYTES = 2_000;
const LIST_SLICE = 20_000;

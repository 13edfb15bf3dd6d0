import { type Clock, deferred, KeyedSemaphore, pause, RpcError, waitAtMost } from '../../base/index.js';
import type { CallPeer } from '../../rpc/index.js';
import {
  BATCH_BYTES,
  type GetRequest,
  HOLD_MS,
  type JobRef,
  type JobUpdate,
  LIST_LIMIT_DEFAULT,
  type ListRequest,
  type WaitRequest,
} from '../protocol/messages.js';
import { ADMINISTER } from '../protocol/permissions.js';
import { hasEnded, type JobQueueStatus, type JobStatus } from '../protocol/status.js';
import type { Claims } from './claims.js';
import { attemptsFor, mayInvestigate, missingPermission, statusFor, summaryFor } from './job-access.js';
import type { JobEntry } from './job-queue.js';
import type { JobTable } from './job-table.js';
import { submitterOf } from './record.js';

/** Answers the requests that change nothing. What it returns may not be committed yet. */
export class Queries {
  private readonly table: JobTable;
  private readonly claims: Claims;
  private readonly clock: Clock;
  private readonly scans = new KeyedSemaphore();

  constructor(table: JobTable, claims: Claims, clock: Clock) {
    this.table = table;
    this.claims = claims;
    this.clock = clock;
  }

  /** Everything that the peer may know about a job. @throws RpcError `FORBIDDEN` */
  get(request: GetRequest, peer: CallPeer): JobUpdate {
    const update = this.update(request, peer, 0);
    if (update.lacks !== undefined) peer.demand(update.lacks);
    const entry = this.table.find(request);
    if (entry === undefined) return update;
    const record = this.claims.recordOf(entry);
    const attempts = attemptsFor(peer, record);
    if (request.withInput !== true) return { ...update, attempts };
    if (!mayInvestigate(record, peer)) {
      const message = `only ${submitterOf(record)} and administrators may read the input of this job`;
      throw RpcError.of('FORBIDDEN', message, { details: { right: ADMINISTER } });
    }
    return {
      ...update,
      attempts,
      input: entry.state === 'succeeded' ? undefined : this.table.messageOf(entry, record),
    };
  }

  /** The reply to a change. */
  brief(ref: JobRef, peer: CallPeer): JobUpdate {
    const entry = this.table.find(ref);
    return { at: 0, status: entry && this.summary(entry, peer) };
  }

  /** A job without `seen` has news only when it has ended. */
  async wait({ jobs, isBrief }: WaitRequest, peer: CallPeer, signal?: AbortSignal): Promise<JobUpdate[]> {
    const hasNews = (job: (typeof jobs)[number]): boolean => {
      const entry = this.table.find(job);
      if (entry === undefined || hasEnded(entry.state) || !peer.may(`call:${job.method}`)) return true;
      return job.seen !== undefined && (this.claims.running.get(entry)?.progress?.seen ?? job.seen) !== job.seen;
    };
    if (!jobs.some(hasNews)) {
      const entries = jobs.map((job) => this.table.find(job) as JobEntry);
      const followed = new Set(entries.filter((_, at) => jobs[at]?.seen !== undefined));
      const { promise, resolve } = deferred<void>();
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
    }
    return updates;
  }

  /** Each certificate has one scan at a time. */
  list(request: ListRequest, peer: CallPeer, signal?: AbortSignal): Promise<JobStatus[]> {
    return this.scans.run(peer.fingerprint, async () => {
      await pause(this.clock, 0);
      signal?.throwIfAborted();
      return await this.scan(request, peer);
    });
  }

  /** Visits all jobs of the method, and yields to the event loop on the way. */
  private async scan(request: ListRequest, peer: CallPeer): Promise<JobStatus[]> {
    const { method, state, fairnessKey, after = 0, limit = LIST_LIMIT_DEFAULT } = request;
    const matches = (entry: JobEntry): boolean =>
      entry.sequence > after &&
      (state === undefined || entry.state === state) &&
      (fairnessKey === undefined || entry.fairnessKey === fairnessKey);
    const first = (entries: JobEntry[]): JobEntry[] => entries.sort((a, b) => a.sequence - b.sequence).slice(0, limit);
    let found: JobEntry[] = [];
    let visited = 0;
    let lastSequence = Number.POSITIVE_INFINITY;
    for (const entry of this.table.queues.get(method)?.entries.values() ?? []) {
      if (entry.sequence < lastSequence && matches(entry)) found.push(entry);
      if (++visited % LIST_SLICE > 0) continue;
      found = first(found);
      lastSequence = found[limit - 1]?.sequence ?? lastSequence;
      await pause(this.clock, 0);
    }
    return first(found.filter((entry) => this.table.find(entry) === entry && matches(entry))).map((entry) =>
      this.summary(entry, peer),
    );
  }

  queues(peer: CallPeer): JobQueueStatus[] {
    return [...this.table.queues.values()]
      .filter(({ method }) => peer.may(`call:${method}`))
      .sort((a, b) => (a.method < b.method ? -1 : 1))
      .map(({ method, settings, counts, bytes, failures }) => ({
        method,
        ...settings,
        counts: { ...counts },
        bytes,
        failures: failures.map((entry) => this.summary(entry, peer)),
      }));
  }

  private update(ref: JobRef, peer: CallPeer, at: number, isBrief = false): JobUpdate {
    if (!peer.may(`call:${ref.method}`)) return { at, lacks: `call:${ref.method}` };
    const entry = this.table.find(ref);
    if (entry === undefined) return { at };
    const record = this.claims.recordOf(entry);
    const lacks = missingPermission(record, peer);
    if (lacks !== undefined) return { at, lacks };
    if (isBrief && entry.state === 'succeeded') return { at, output: this.table.messageOf(entry, record) };
    const status = statusFor(peer, entry, record);
    if (entry.state === 'succeeded') return { at, status, output: this.table.messageOf(entry, record) };
    return { at, status, ...this.claims.running.get(entry)?.progress };
  }

  private summary(entry: JobEntry, peer: CallPeer): JobStatus {
    return summaryFor(peer, entry, this.claims.recordOf(entry));
  }
}

const STATUS_BYTES = 200;
const ERROR_BYTES = 2_000;
const LIST_SLICE = 20_000;

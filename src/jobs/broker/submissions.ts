import { createHash } from 'node:crypto';
import { LIMITS, RpcError } from '../../base/index.js';
import { CHAIN_HEADER, parseFilter } from '../../client/index.js';
import { type CallPeer, type Headers, USER_HEADER } from '../../rpc/index.js';
import { JOB_HEADER } from '../protocol/job-header.js';
import { type JobRef, type JobSubmission, type SubmitRequest, toSubmitter } from '../protocol/messages.js';
import type { BrokerDependencies } from './dependencies.js';
import type { Families } from './families.js';
import type { JobEntry, JobQueue } from './job-queue.js';
import type { JobQuota } from './job-quota.js';
import type { JobTable } from './job-table.js';
import { stepOf, type Write } from './journal.js';
import { INLINE_BYTES_MAX, inputKey, type JobRecord, nameOf, recordKey, sizeOf, submitterOf } from './record.js';
import { encodeRecord } from './record-codec.js';

/** Admits new jobs within the quota, and stores them. */
export class Submissions {
  private readonly deps: BrokerDependencies;
  private readonly table: JobTable;
  /** The keys of the jobs whose transaction is being committed. They are not in the table yet. */
  private readonly committing = new Map<string, Promise<unknown>>();
  private readonly quota: JobQuota;
  private readonly families: Families;
  /** The methods for which a skipped transaction has been logged. */
  private readonly warned = new WeakSet<JobQueue>();

  constructor(deps: BrokerDependencies, table: JobTable, quota: JobQuota, families: Families) {
    this.quota = quota;
    this.deps = deps;
    this.table = table;
    this.families = families;
  }

  /** Returns whether each job is new. The caller waits for the journal. @throws RpcError `JOBS_FULL`, `JOB_CONDITION_FAILED` */
  async submit(request: SubmitRequest, peer: CallPeer, headers: Headers): Promise<boolean[]> {
    const { table, families } = this;
    const { method, jobs, transaction } = request;
    for (let wait = this.obstacle(method, jobs); wait !== undefined; wait = this.obstacle(method, jobs)) await wait;
    const origin = this.originOf(request, peer, headers);
    const queue = this.queueOf(method, peer);
    const { areNew, fresh, existing } = this.sortOut(queue, jobs, origin);
    const bytes = fresh.reduce((sum, job) => sum + sizeOf(job, job.record, job.encoded), 0);
    if (origin.parent !== undefined) this.quota.checkWrite();
    if (fresh.length > 0) {
      this.quota.checkSubmit(nameOf(peer), headers[USER_HEADER], bytes);
      checkFilters(queue, jobs);
    }

    if (transaction === undefined) {
      for (const job of fresh) {
        table.journal.set(...job.writes);
        table.index(job, job.record, job.encoded);
      }
    } else if (fresh.length > 0 || existing.length === 0) await this.commitWith(transaction, fresh, bytes, peer);
    else this.checkSkippedTransaction(queue, existing, origin);

    const { parent } = origin;
    if (parent === undefined) return areNew;
    // The parent may have been cancelled while the transaction was committed.
    if (families.isCancelled(parent)) await families.cancelChildren(parent);
    else for (const child of existing) families.onDuplicate(child, parent, peer);
    return areNew;
  }

  /** @throws RpcError `JOBS_FULL` if the method is new and the peer has its share of the methods */
  queueOf(method: string, peer: CallPeer): JobQueue {
    const { queues, queuesByCreator } = this.table;
    const creator = nameOf(peer);
    if (!queues.has(method) && queuesByCreator.of(creator) >= LIMITS.jobMethodsMax - queues.size) {
      throw RpcError.of(
        'JOBS_FULL',
        `${creator} has its share of the ${LIMITS.jobMethodsMax} methods that can have jobs`,
      );
    }
    return this.table.queueOf(method, creator);
  }

  /** What a submit has to wait for: a long queue of writes, or a transaction with one of its ids. */
  private obstacle(method: string, jobs: readonly JobSubmission[]): Promise<unknown> | undefined {
    const { committing, table } = this;
    if (table.journal.pendingBytes > PENDING_BYTES_MAX) return table.journal.flushed();
    if (this.quota.reservedBytes > PENDING_BYTES_MAX) return committing.values().next().value;
    return committing.size === 0
      ? undefined
      : jobs.map(({ id }) => committing.get(recordKey({ method, id }))).find(Boolean);
  }

  private originOf({ parent, requestId, transaction }: SubmitRequest, peer: CallPeer, headers: Headers): Origin {
    const { [CHAIN_HEADER]: _chain, [JOB_HEADER]: _job, ...kept } = headers;
    return {
      submitter: toSubmitter(peer),
      headers: Object.keys(kept).length === 0 ? undefined : kept,
      requestId,
      transactionDigest: transaction && createHash('sha256').update(transaction).digest().readUInt32BE(),
      parent: parent && this.families.parentOf(parent, peer),
    };
  }

  /** Separates the jobs that have to be stored from those whose id exists. */
  private sortOut(queue: JobQueue, jobs: readonly JobSubmission[], origin: Origin): SortedJobs {
    const sorted: SortedJobs = { areNew: [], fresh: [], existing: [] };
    const ids = new Set<string>();
    for (const job of jobs) {
      const entry = queue.entries.get(job.id);
      if (ids.has(job.id)) sorted.areNew.push(false);
      else if (entry === undefined) {
        sorted.areNew.push(true);
        sorted.fresh.push(this.prepare(queue, job, origin));
      } else {
        sorted.areNew.push(origin.requestId !== undefined && this.table.read(entry).requestId === origin.requestId);
        sorted.existing.push(entry);
      }
      ids.add(job.id);
    }
    return sorted;
  }

  /** A duplicate's transaction is skipped, so that a submit can be repeated. That is only right if it is the same one. */
  private checkSkippedTransaction(queue: JobQueue, existing: readonly JobEntry[], origin: Origin): void {
    const wasApplied = (entry: JobEntry): boolean =>
      this.table.read(entry).transactionDigest === origin.transactionDigest;
    if (this.warned.has(queue) || existing.some(wasApplied)) return;
    this.warned.add(queue);
    this.deps.logger.warn(
      { method: queue.method, job: existing[0]?.id, submitter: submitterOf(origin) },
      'a transaction was skipped, because a job with this id was submitted without it: check isDuplicate, or use a new id',
    );
  }

  private prepare(queue: JobQueue, job: JobSubmission, origin: Origin): NewJob {
    const { id, input, delayMs = 0, startAtMs = 0, ...policy } = job;
    const ref = { method: queue.method, id };
    const submittedAtMs = Math.floor(this.deps.clock.wallMs());
    const atMs = Math.ceil(Math.max(submittedAtMs + delayMs, startAtMs));
    const isInline = input.length <= INLINE_BYTES_MAX;
    const record: JobRecord = {
      state: atMs > submittedAtMs ? 'delayed' : 'waiting',
      sequence: ++queue.lastSequence,
      submittedAtMs,
      atMs,
      submitter: origin.submitter,
      headers: origin.headers,
      policy,
      message: isInline ? input : input.length,
      failures: 0,
      losses: 0,
      workerLosses: 0,
      claim: undefined,
      error: undefined,
      attempts: [],
      permissions: undefined,
      requestId: origin.requestId,
      transactionDigest: origin.transactionDigest,
      parent: origin.parent,
      restart: undefined,
      isUnbatched: false,
      isOverQuota: false,
    };
    const encoded = encodeRecord(record);
    const own = [recordKey(ref), encoded] as const;
    return { method: ref.method, id, record, encoded, writes: isInline ? [own] : [own, [inputKey(ref), input]] };
  }

  /** Bypasses the write-behind, because only the store knows whether the conditions hold. */
  private async commitWith(
    transaction: Uint8Array,
    jobs: readonly NewJob[],
    bytes: number,
    peer: CallPeer,
  ): Promise<void> {
    const { table, committing } = this;
    const { compare, thenOps } = this.deps.guard.admitEmbedded(transaction, peer);
    const commit = async (): Promise<void> => {
      try {
        // The deletion of an earlier job with one of the ids must come first.
        await table.journal.flushed();
        const steps = [...thenOps, ...jobs.flatMap(({ writes }) => writes.map(stepOf))];
        if (!(await table.journal.commit(steps, compare))) {
          throw RpcError.of(
            'JOB_CONDITION_FAILED',
            'a condition of the transaction does not hold, so nothing was stored',
          );
        }
        for (const job of jobs) table.index(job, job.record, job.encoded);
      } finally {
        this.quota.reservedBytes -= bytes + transaction.length;
        for (const job of jobs) committing.delete(recordKey(job));
      }
    };
    const committed = commit();
    const ended = committed.catch(() => undefined);
    this.quota.reservedBytes += bytes + transaction.length;
    for (const job of jobs) committing.set(recordKey(job), ended);
    await committed;
  }
}

/** What the jobs of one request have in common. */
type Origin = Pick<JobRecord, 'submitter' | 'headers' | 'requestId' | 'transactionDigest' | 'parent'>;

interface SortedJobs {
  /** For each job of the request. One that an earlier copy of the same request has stored counts as new. */
  readonly areNew: boolean[];
  readonly fresh: NewJob[];
  readonly existing: JobEntry[];
}

interface NewJob extends JobRef {
  readonly record: JobRecord;
  readonly encoded: Uint8Array;
  readonly writes: readonly [record: Write, ...input: Write[]];
}

function checkFilters({ filters, method }: JobQueue, jobs: readonly JobSubmission[]): void {
  const added = new Set(jobs.flatMap(({ filter }) => (filter === undefined || filters.has(filter) ? [] : filter)));
  if (added.size > 0 && filters.size + added.size > LIMITS.jobFiltersMax) {
    throw RpcError.of('JOBS_FULL', `the jobs of ${method} can have ${LIMITS.jobFiltersMax} different filters`);
  }
  for (const filter of added) parseFilter(filter);
}

const PENDING_BYTES_MAX = 1024 * 1024;

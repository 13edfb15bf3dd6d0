import { createHash } from 'node:crypto';
import { LIMITS, RpcError } from '../../base/index.js';
import { CHAIN_HEADER, parseFilter } from '../../client/index.js';
import type { CallPeer, Headers } from '../../rpc/index.js';
import {
  idConflict,
  type JobRef,
  type JobSubmission,
  type StagedSubmit,
  type SubmitReply,
  type SubmitRequest,
  toSubmitter,
} from '../protocol/messages.js';
import type { BrokerDependencies } from './dependencies.js';
import type { Duplicate, Duplicates } from './duplicates.js';
import { type Families, isCancelled, type ParentAttempt } from './families.js';
import { SHARE_BYTES } from './family-store.js';
import { compareInputs } from './input-digest.js';
import type { JobEntry, JobQueue } from './job-queue.js';
import type { JobQuota } from './job-quota.js';
import type { JobTable } from './job-table.js';
import { stepOf, type Write } from './journal.js';
import { accountOf, INLINE_BYTES_MAX, inputKey, type JobRecord, nameOf, recordKey, sizeOf, stampOf } from './record.js';
import { encodeRecord } from './record-codec.js';
import type { ServedMethods } from './served-methods.js';
import { StagedJobs } from './staged-jobs.js';

/** Admits new jobs within the quota, and stores them. */
export class Submissions {
  readonly staged: StagedJobs;
  private readonly deps: BrokerDependencies;
  private readonly table: JobTable;
  /** The keys of the jobs whose transaction is being committed. They are not in the table yet. */
  private readonly committing = new Map<string, Promise<unknown>>();
  private readonly quota: JobQuota;
  private readonly families: Families;
  private readonly duplicates: Duplicates;
  private readonly methods: ServedMethods;

  constructor(
    deps: BrokerDependencies,
    table: JobTable,
    quota: JobQuota,
    families: Families,
    duplicates: Duplicates,
    methods: ServedMethods,
  ) {
    this.staged = new StagedJobs(deps.clock, quota);
    this.quota = quota;
    this.deps = deps;
    this.table = table;
    this.families = families;
    this.duplicates = duplicates;
    this.methods = methods;
  }

  /** The caller waits for the journal. @throws RpcError `JOBS_FULL`, `JOB_ID_CONFLICT`, `JOB_CONDITION_FAILED` */
  async submit(given: SubmitRequest | StagedSubmit, peer: CallPeer, headers: Headers): Promise<SubmitReply> {
    const { table, families, duplicates } = this;
    const { method, transaction } = given;
    const jobs = 'upload' in given.jobs ? this.staged.jobsOf(given.jobs, peer) : given.jobs;
    const request = { ...given, jobs };
    for (let wait = this.obstacle(method, jobs); wait !== undefined; wait = this.obstacle(method, jobs)) await wait;
    table.copies.admit(request);
    if ('upload' in given.jobs) this.staged.release(given.jobs.upload, peer);
    const attempt = request.parent && families.attemptOf(request.parent, peer);
    if (attempt !== undefined) this.quota.checkWrite();
    const origin = this.originOf(request, peer, headers, attempt);
    const account = accountOf(origin);
    const queue = this.queueOf(method, peer);
    const sorted = this.sortOut(queue, request, origin, attempt, peer);
    const { areNew, fresh, existing, replaced } = sorted;
    if (transaction !== undefined && request.matchBy !== 'id' && !areNew.includes(true))
      this.checkSkippedTransaction(existing, origin);
    const shared = existing.filter(({ job }) => attempt?.parent.children.has(job) === false);
    const bytes = fresh.reduce((sum, job) => sum + sizeOf(job, job.record, job.encoded), shared.length * SHARE_BYTES);
    if (bytes > 0) this.quota.checkSubmit(account, bytes, attempt !== undefined);
    if (fresh.length > 0) checkFilters(queue, jobs);

    // Before the transaction, so that these jobs do not expire during its commit.
    if (attempt !== undefined) {
      for (const { job } of replaced) table.remove(job, job.asChild?.parent?.wasRemoved === true);
      for (const each of existing) duplicates.link(each, attempt, peer);
    }

    const isRepeated = fresh.length === 0 && jobs.length > 0;
    if (transaction === undefined) this.store(fresh, attempt);
    else if (!isRepeated) await this.commitWith(transaction, fresh, bytes, peer, attempt);

    if (attempt !== undefined) await this.continueFamily(attempt, existing, peer);
    return { areNew, stamps: stampsOf(jobs, sorted) };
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

  private originOf(
    { method, requestId, transaction, isShared }: SubmitRequest,
    peer: CallPeer,
    headers: Headers,
    attempt: ParentAttempt | undefined,
  ): Origin {
    // A handler may forward these, the second on a worker of 0.8.0. They describe its own attempt, and differ in the next.
    const { [CHAIN_HEADER]: _chain, 'flotilla-job': _job, ...kept } = headers;
    return {
      submitter: toSubmitter(peer),
      headers: Object.keys(kept).length === 0 ? undefined : kept,
      sharing: (this.methods.isShared(method) ?? isShared) ? 'declared' : 'undeclared',
      requestId,
      transactionDigest: transaction && createHash('sha256').update(transaction).digest().readUInt32BE(),
      parent: attempt?.link,
      formerParent: undefined,
    };
  }

  /** Separates the jobs that have to be stored from those whose id exists. @throws RpcError `JOB_ID_CONFLICT` */
  private sortOut(
    queue: JobQueue,
    { method, jobs, requestId, matchBy }: SubmitRequest,
    origin: Origin,
    attempt: ParentAttempt | undefined,
    peer: CallPeer,
  ): SortedJobs {
    const sorted: SortedJobs = { areNew: [], fresh: [], existing: [], replaced: [] };
    const firsts = new Map<string, JobSubmission>();
    const isById = matchBy === 'id';
    const isActor = jobs.some(({ actorKey }) => actorKey !== undefined) && this.methods.isActor(queue);
    for (const submission of isActor ? jobs.map(withActorKey) : jobs) {
      const { id, input, fairnessKey } = submission;
      const first = firsts.get(id);
      if (first !== undefined) {
        if (!isById && (compareInputs(first.input, input) === 'different' || first.fairnessKey !== fairnessKey))
          throw idConflict({ method, id }, 'another input or fairness key in the same submit');
        sorted.areNew.push(false);
        continue;
      }
      firsts.set(id, submission);
      const job = queue.entries.get(id);
      if (job === undefined && this.table.copies.wasRemoved({ method, id }, requestId)) {
        sorted.areNew.push(true);
        continue;
      }
      const duplicate = job && { ...origin, job, input, fairnessKey, isById };
      if (duplicate !== undefined && this.duplicates.decide(duplicate, attempt, peer) === 'use') {
        sorted.areNew.push(this.isFromSameRequest(duplicate.job, origin));
        sorted.existing.push(duplicate);
        continue;
      }
      if (duplicate !== undefined) sorted.replaced.push(duplicate);
      sorted.areNew.push(true);
      sorted.fresh.push(this.prepare(queue, submission, origin));
    }
    return sorted;
  }

  private isFromSameRequest(job: JobEntry, { requestId }: Origin): boolean {
    return requestId !== undefined && this.table.read(job).requestId === requestId;
  }

  private async continueFamily(attempt: ParentAttempt, existing: readonly Duplicate[], peer: CallPeer): Promise<void> {
    // The parent may have been cancelled while the transaction was committed.
    if (isCancelled(attempt.parent)) await this.families.cancelChildren(attempt.parent);
    else for (const each of existing) this.duplicates.restart(each, attempt, peer);
  }

  private store(jobs: readonly NewJob[], attempt: ParentAttempt | undefined): void {
    for (const job of jobs) {
      this.table.journal.set(...job.writes);
      this.index(job, attempt);
    }
  }

  private index(job: NewJob, attempt: ParentAttempt | undefined): void {
    const entry = this.table.index(job, job.record, job.encoded);
    if (attempt !== undefined) this.table.families.setParent(entry, attempt.parent, attempt.link);
  }

  /** A duplicate's transaction is skipped, so that a submit can be repeated. That is only right if it is the same one. */
  private checkSkippedTransaction(existing: readonly Duplicate[], origin: Origin): void {
    const [first] = existing;
    const wasApplied = existing.some(({ job }) => this.table.read(job).transactionDigest === origin.transactionDigest);
    if (first !== undefined && !wasApplied) throw idConflict(first.job, 'another transaction, or none');
  }

  private prepare(queue: JobQueue, job: JobSubmission, origin: Origin): NewJob {
    const { id, input, delayMs = 0, startAtMs = 0, actorKey: _, ...policy } = job;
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
      sharing: origin.sharing,
      requestId: origin.requestId,
      transactionDigest: origin.transactionDigest,
      parent: origin.parent,
      formerParent: undefined,
      inputDigest: undefined,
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
    attempt: ParentAttempt | undefined,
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
        for (const job of jobs) this.index(job, attempt);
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
type Origin = Pick<
  JobRecord,
  'submitter' | 'headers' | 'sharing' | 'requestId' | 'transactionDigest' | 'parent' | 'formerParent'
>;

interface SortedJobs {
  /** For each job of the request. One that an earlier copy of the same request has stored counts as new. */
  readonly areNew: boolean[];
  readonly fresh: NewJob[];
  readonly existing: Duplicate[];
  /** Each has a successor in `fresh`. */
  readonly replaced: Duplicate[];
}

interface NewJob extends JobRef {
  readonly record: JobRecord;
  readonly encoded: Uint8Array;
  readonly writes: readonly [record: Write, ...input: Write[]];
}

/** A job that was removed since an earlier copy of the request gets an empty stamp, which matches no job. */
function stampsOf(jobs: readonly JobSubmission[], { fresh, existing }: SortedJobs): string[] {
  const stamps = new Map(fresh.map(({ id, record }) => [id, stampOf(record)]));
  for (const { job } of existing) stamps.set(job.id, stampOf(job));
  return jobs.map(({ id }) => stamps.get(id) ?? '');
}

function withActorKey(job: JobSubmission): JobSubmission {
  return job.actorKey === undefined ? job : { ...job, fairnessKey: job.actorKey, isSerial: true };
}

function checkFilters({ filters, method }: JobQueue, jobs: readonly JobSubmission[]): void {
  const added = new Set(jobs.flatMap(({ filter }) => (filter === undefined || filters.has(filter) ? [] : filter)));
  if (added.size > 0 && filters.size + added.size > LIMITS.jobFiltersMax) {
    throw RpcError.of('JOBS_FULL', `the jobs of ${method} can have ${LIMITS.jobFiltersMax} different filters`);
  }
  for (const filter of added) parseFilter(filter);
}

const PENDING_BYTES_MAX = 1024 * 1024;

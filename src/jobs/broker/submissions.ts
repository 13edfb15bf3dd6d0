import { LIMITS, RpcError } from '../../base/index.js';
import { CHAIN_HEADER, parseFilter } from '../../client/index.js';
import { type CallPeer, type Headers, USER_HEADER } from '../../rpc/index.js';
import {
  JOB_HEADER,
  type JobRef,
  type JobSubmission,
  type SubmitRequest,
  type Submitter,
} from '../protocol/messages.js';
import type { BrokerDependencies } from './dependencies.js';
import type { JobQueue } from './job-queue.js';
import type { JobQuota } from './job-quota.js';
import type { JobTable } from './job-table.js';
import { stepOf, type Write } from './journal.js';
import { encodeRecord, INLINE_BYTES_MAX, inputKey, type JobRecord, recordKey, sizeOf } from './record.js';

/** Admits new jobs within the quota, and stores them. */
export class Submissions {
  private readonly deps: BrokerDependencies;
  private readonly table: JobTable;
  /** The keys of the jobs whose transaction is being committed. They are not in the table yet. */
  private readonly committing = new Map<string, Promise<unknown>>();
  private readonly quota: JobQuota;

  constructor(deps: BrokerDependencies, table: JobTable, quota: JobQuota) {
    this.quota = quota;
    this.deps = deps;
    this.table = table;
  }

  /** Returns whether each job is new. The caller waits for the journal. @throws RpcError `JOBS_FULL`, `JOB_CONDITION_FAILED` */
  async submit({ method, jobs, transaction }: SubmitRequest, peer: CallPeer, headers: Headers): Promise<boolean[]> {
    const { table } = this;
    for (let wait = this.obstacle(method, jobs); wait !== undefined; wait = this.obstacle(method, jobs)) await wait;
    const queue = this.queueOf(method, peer);
    const { [CHAIN_HEADER]: _chain, [JOB_HEADER]: _job, ...kept } = headers;
    const submitter: Submitter = [
      peer.role,
      peer.id,
      Buffer.from(peer.fingerprint, 'hex'),
      peer.notAfterMs,
      ...(peer.organizations ?? []),
    ];
    const origin = { submitter, headers: Object.keys(kept).length === 0 ? undefined : kept };
    const ids = new Set<string>();
    const areNew = jobs.map(({ id }) => !queue.entries.has(id) && ids.size < ids.add(id).size);
    const fresh = jobs.filter((_, at) => areNew[at]).map((job) => this.prepare(queue, job, origin));
    if (fresh.length === 0) return areNew;
    const bytes = fresh.reduce((sum, job) => sum + sizeOf(job, job.record, job.encoded), 0);
    this.quota.checkSubmit(`${peer.role}:${peer.id}`, headers[USER_HEADER], bytes);
    checkFilters(queue, jobs);
    if (transaction === undefined) {
      for (const job of fresh) {
        table.journal.set(...job.writes);
        table.index(job, job.record, job.encoded);
      }
    } else await this.commitWith(transaction, fresh, bytes, peer);
    return areNew;
  }

  /** @throws RpcError `JOBS_FULL` if the method is new and the peer has its share of the methods */
  queueOf(method: string, { role, id }: CallPeer): JobQueue {
    const { queues, queuesByCreator } = this.table;
    const creator = `${role}:${id}`;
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

  private prepare(
    queue: JobQueue,
    job: JobSubmission,
    { submitter, headers }: Pick<JobRecord, 'submitter' | 'headers'>,
  ): NewJob {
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
      submitter,
      headers,
      policy,
      message: isInline ? input : input.length,
      failures: 0,
      losses: 0,
      claim: undefined,
      error: undefined,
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
        const steps = [...thenOps, ...jobs.flatMap(({ writes }) => (writes as readonly Write[]).map(stepOf))];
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

interface NewJob extends JobRef {
  readonly record: JobRecord;
  readonly encoded: Uint8Array;
  readonly writes: readonly [record: Write, input?: Write];
}

function checkFilters({ filters, method }: JobQueue, jobs: readonly JobSubmission[]): void {
  const added = new Set(jobs.flatMap(({ filter }) => (filter === undefined || filters.has(filter) ? [] : filter)));
  if (added.size > 0 && filters.size + added.size > LIMITS.jobFiltersMax) {
    throw RpcError.of('JOBS_FULL', `the jobs of ${method} can have ${LIMITS.jobFiltersMax} different filters`);
  }
  for (const filter of added) parseFilter(filter);
}

const PENDING_BYTES_MAX = 1024 * 1024;

import { type PeerIdentity, RpcError } from '../../base/index.js';
import type {
  ChildrenQuery,
  JobDetails,
  JobErrorView,
  JobReader,
  JobSummary,
  JobsPage,
  JobsQuery,
  JobValueView,
  JobWaitView,
  StoredWork,
} from '../../dashboard/index.js';
import {
  describeWait,
  fromBytes,
  type JobAttempt,
  type JobOperation,
  type JobQueueStatus,
  type JobStatus,
  type JobUpdate,
  type JobWaitReason,
  REJECTED_INPUT_MESSAGE,
} from '../../jobs/protocol/index.js';
import { toJson } from '../../observability/index.js';
import type { DirectorJobs } from '../jobs.js';

/** Reads jobs for the dashboard. It asks the leader as the viewer, so the leader decides what the viewer may see. */
export class LeaderJobReader implements JobReader {
  private readonly jobs: Pick<DirectorJobs, 'request'>;
  private readonly viewer: PeerIdentity;
  private readonly signal: AbortSignal;

  /** @param signal aborted when the viewer no longer waits */
  constructor(jobs: Pick<DirectorJobs, 'request'>, viewer: PeerIdentity, signal: AbortSignal) {
    this.jobs = jobs;
    this.viewer = viewer;
    this.signal = signal;
  }

  async queues(): Promise<StoredWork['jobs']> {
    const queues = await this.request<JobQueueStatus[]>('queues', {});
    return queues.map((queue) => ({
      ...queue,
      failures: queue.failures.map(withoutRejectedInput),
      backlog: (queue.backlog ?? []).map((reason) => ({ ...waitView(reason), jobs: reason.jobs })),
    }));
  }

  list(query: JobsQuery): Promise<JobsPage> {
    return this.page('list', query);
  }

  children(query: ChildrenQuery): Promise<JobsPage> {
    return this.page('children', query);
  }

  async search(id: string): Promise<JobsPage> {
    const jobs: JobSummary[] = [];
    for (const { method } of await this.queues()) {
      const update = await this.request<JobUpdate>('get', { method, id }).catch(ignoreForbidden);
      if (update?.status !== undefined) jobs.push(summaryOf(update.status));
    }
    return { jobs, more: false };
  }

  async open(method: string, id: string): Promise<JobDetails | undefined> {
    const withInput = await this.request<JobUpdate>('get', { method, id, withInput: true }).catch(ignoreForbidden);
    const {
      status,
      output,
      input,
      attempts = [],
    } = withInput ?? (await this.request<JobUpdate>('get', { method, id }));
    if (status === undefined) return undefined;
    // Any error of such a job may quote the input, also that of a worker that has accepted it.
    const isRejected = [status, ...attempts].some(hasRejectedInput);
    const viewOf = isRejected ? rejectionView : errorView;
    const inputView = (): JobValueView | undefined => {
      if (isRejected && status.error?.child !== undefined) {
        return { omitted: "a child's input, which may be part of it, was rejected; use flotilla jobs show" };
      }
      if (isRejected) return { omitted: 'a worker has rejected it; use flotilla jobs show' };
      if (withInput === undefined) return { omitted: 'only the submitter and administrators may read it' };
      return input && valueView(input);
    };
    const { submitter, submittedAtMs, user, priority, filter, worker, parent, error } = status;
    return {
      ...summaryOf(status),
      submitter,
      submittedAtMs,
      user,
      priority,
      filter,
      worker,
      parent,
      error: error && viewOf(error),
      input: inputView(),
      output: output && valueView(output),
      attempts: attempts.map((attempt) => ({ ...attempt, error: attempt.error && viewOf(attempt.error) })),
    };
  }

  private async page(operation: 'list' | 'children', query: object): Promise<JobsPage> {
    const found = await this.request<JobStatus[]>(operation, { ...query, limit: PAGE_JOBS + 1 });
    return { jobs: found.slice(0, PAGE_JOBS).map(summaryOf), more: found.length > PAGE_JOBS };
  }

  private async request<Reply>(operation: JobOperation, input: object): Promise<Reply> {
    const { signal } = this;
    signal.throwIfAborted();
    return (await this.jobs.request({ operation, input, peer: this.viewer, headers: {} }, { signal })) as Reply;
  }
}

type ErrorOfJob = NonNullable<JobAttempt['error']> & Pick<NonNullable<JobStatus['error']>, 'details' | 'child'>;

function summaryOf(status: JobStatus): JobSummary {
  const { method, id, sequence, state, atMs, failedAttempts, fairnessKey, waitReason } = status;
  return { method, id, sequence, state, atMs, failedAttempts, fairnessKey, wait: waitReason && waitView(waitReason) };
}

function waitView(reason: JobWaitReason): JobWaitView {
  return { text: describeWait(reason), sinceMs: reason.sinceMs, untilMs: reason.untilMs };
}

function hasRejectedInput({ error }: JobStatus | JobAttempt): boolean {
  return error?.reason === 'INPUT_INVALID';
}

/** A leader may list the validator's message, which may quote the input. */
function withoutRejectedInput(status: JobStatus): StoredWork['jobs'][number]['failures'][number] {
  return hasRejectedInput(status) ? { ...status, error: status.error && rejectionView(status.error) } : status;
}

function rejectionView({ code, reason, child }: ErrorOfJob): JobErrorView {
  return { code, reason, message: REJECTED_INPUT_MESSAGE, child };
}

function errorView({ code, reason, message, cause, stack, details, child }: ErrorOfJob): JobErrorView {
  return {
    code,
    reason,
    message: cause ?? message,
    stack,
    child,
    detailsJson: details === undefined ? undefined : toJson(details),
  };
}

function valueView(bytes: Uint8Array): JobValueView {
  if (bytes.length > VALUE_BYTES_MAX) return { omitted: `it has ${bytes.length} bytes; use flotilla jobs show` };
  try {
    return { json: toJson(fromBytes(bytes)) };
  } catch {
    return { omitted: 'it cannot be decoded' };
  }
}

function ignoreForbidden(error: unknown): undefined {
  if (error instanceof RpcError && error.reason === 'FORBIDDEN') return undefined;
  throw error;
}

const PAGE_JOBS = 20;
/** Converting a larger value could stall the director's event loop. */
const VALUE_BYTES_MAX = 64 * 1_024;

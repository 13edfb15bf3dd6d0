import { clusterError, isTransient, type PeerIdentity, RpcError } from '../../base/index.js';
import type { JobAction } from '../../dashboard/index.js';
import {
  hasEnded,
  isUnsuccessful,
  type JobOperation,
  type JobStatus,
  type JobUpdate,
} from '../../jobs/protocol/index.js';
import type { DirectorJobs } from '../jobs.js';

/**
 * Changes jobs for the dashboard. It asks the leader as the viewer, so the leader decides what the viewer may change. An action
 * continues when its browser disconnects, so that the audit log gets its outcome.
 */
export class LeaderJobActions {
  private readonly jobs: Pick<DirectorJobs, 'request'>;
  private readonly viewer: PeerIdentity;

  constructor(jobs: Pick<DirectorJobs, 'request'>, viewer: PeerIdentity) {
    this.jobs = jobs;
    this.viewer = viewer;
  }

  /** @throws RpcError that of the leader; `JOB_UNKNOWN`; the code `FAILED_PRECONDITION` if the job has changed meanwhile */
  async apply(request: JobAction): Promise<void> {
    if (request.action === 'retry') await this.retry(request);
    else if (request.action === 'cancel') await this.cancel(request);
    else await this.write('configure', { method: request.method, settings: { paused: request.action === 'pause' } });
  }

  private async retry({ method, id, atMs }: Extract<JobAction, { action: 'retry' }>): Promise<void> {
    const current = statusIn(await this.request('get', { method, id }));
    if (!isUnsuccessful(current.state)) throw conflict(`cannot retry a job whose state is ${current.state}`);
    if (current.atMs !== atMs) throw conflict('this job has ended again since it was shown; check its new outcome');
    statusIn(await this.write('change', { method, id, action: 'retry', atMs }));
  }

  private async cancel({ method, id, submittedAtMs }: Extract<JobAction, { action: 'cancel' }>): Promise<void> {
    const current = statusIn(await this.request('get', { method, id }));
    if (current.submittedAtMs !== submittedAtMs) throw conflict('this id now belongs to a newer job; check that job');
    // For a job that has ended since it was shown, the leader would still cancel the children.
    const { state } = hasEnded(current.state)
      ? current
      : statusIn(await this.write('change', { method, id, action: 'cancel' }));
    if (state !== 'cancelled') throw conflict(`cannot cancel a job whose state is ${state}`);
  }

  private async write(operation: JobOperation, input: object): Promise<unknown> {
    try {
      return await this.request(operation, input);
    } catch (thrown) {
      const error = RpcError.from(thrown);
      const isUncertain = error.maybeExecuted && (isTransient(error) || error.code === 'DEADLINE_EXCEEDED');
      throw isUncertain ? error.copy({}, `${error.message}; the action may still have taken effect`) : error;
    }
  }

  private request(operation: JobOperation, input: object): Promise<unknown> {
    return this.jobs.request({ operation, input, peer: this.viewer, headers: {} });
  }
}

function statusIn(reply: unknown): JobStatus {
  const { status } = reply as JobUpdate;
  if (status === undefined) throw RpcError.of('JOB_UNKNOWN', 'this job does not exist, or is no longer kept');
  return status;
}

function conflict(message: string): RpcError {
  return clusterError('FAILED_PRECONDITION', message, { maybeExecuted: false });
}

import { messageOf, RpcError } from '../base/index.js';
import type { JobServiceClient } from './directors.js';
import type { JobUpdate, StampedRef } from './protocol/messages.js';

export type { JobServiceClient };

/** Waits for news of jobs. The client merges the waits and carries them through outages: see `src/client/job-polls.ts`. */
export class JobUpdates {
  private readonly service: JobServiceClient;

  constructor(service: JobServiceClient) {
    this.service = service;
  }

  /** Resolves when the job has ended or is gone, and with `seen` also when it has other progress. */
  async next(job: StampedRef, seen: string | undefined, signal: AbortSignal | undefined): Promise<JobUpdate> {
    // A client from a 0.4.0 copy of the package makes only one poll, which may have no news or time out.
    for (;;) {
      try {
        const [update] = await this.service.wait({ jobs: [{ ...job, seen }] }, { signal });
        if (update !== undefined) return update;
      } catch (error) {
        if (signal?.aborted === true) throw waitEnded(signal.reason);
        if (!OLD_CLIENT_TIMEOUT.test(messageOf(error))) throw error;
      }
    }
  }
}

function waitEnded(cause: unknown): RpcError {
  return RpcError.of('CANCELLED_BY_CALLER', `the wait has ended, but not the job: ${messageOf(cause)}`, { cause });
}

/** Any other `NO_LEADER` may be immediate, so that retrying it would be a busy loop. */
const OLD_CLIENT_TIMEOUT = /^(no leader has answered|the call was still waiting for the leader)/;

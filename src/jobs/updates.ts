import { LIMITS, messageOf, offAbort, onAbort, RpcError } from '../base/index.js';
import type { ClusterCallOptions, ServiceClient } from '../rpc/index.js';
import type { JobRef, JobService, JobUpdate } from './protocol/messages.js';

export type JobServiceClient = ServiceClient<typeof JobService.methods, ClusterCallOptions>;

/** Waits for news of any number of jobs with a few long polls, through any outage of the directors. */
export class JobUpdates {
  private readonly service: JobServiceClient;
  private readonly unsent = new Set<Waiter>();
  private readonly polls = new Set<Poll>();

  constructor(service: JobServiceClient) {
    this.service = service;
  }

  /** Resolves when the job has ended or is gone, and with `seen` also when it has other progress. */
  next({ method, id }: JobRef, seen: string | undefined, signal: AbortSignal | undefined): Promise<JobUpdate> {
    return new Promise((resolve, reject) => {
      const abort = (): void => {
        const cause = signal?.reason;
        waiter.settle(
          RpcError.of('CANCELLED_BY_CALLER', `the wait has ended, but not the job: ${messageOf(cause)}`, { cause }),
        );
      };
      const waiter: Waiter = {
        job: { method, id, seen },
        isSettled: false,
        settle(outcome) {
          waiter.isSettled = true;
          offAbort(signal, abort);
          if (outcome instanceof RpcError) reject(outcome);
          else resolve(outcome);
        },
      };
      if (signal?.aborted === true) abort();
      else onAbort(signal, abort);
      this.add([waiter]);
    });
  }

  private add(waiters: readonly Waiter[]): void {
    // The waits that begin together share a poll.
    if (this.unsent.size === 0) process.nextTick(() => this.send());
    for (const waiter of waiters) if (!waiter.isSettled) this.unsent.add(waiter);
  }

  private send(): void {
    const waiters = [...this.unsent];
    this.unsent.clear();
    const small = [...this.polls].filter((poll) => poll.waiters.length < LIMITS.jobsPerRequestMax / 4);
    // Their waiters return together, and are merged.
    if (small.length >= SMALL_POLLS_MAX) for (const poll of small) poll.ending.abort();
    while (waiters.length > 0)
      void this.poll({ waiters: waiters.splice(0, LIMITS.jobsPerRequestMax), ending: new AbortController() });
  }

  private async poll(poll: Poll): Promise<void> {
    const {
      waiters,
      ending: { signal },
    } = poll;
    this.polls.add(poll);
    try {
      const updates = await this.service.wait({ jobs: waiters.map(({ job }) => job) }, { signal });
      for (const update of updates) waiters[update.at]?.settle(update);
    } catch (thrown) {
      const error = RpcError.from(thrown);
      // The client has retried a transient error until its timeout.
      if (!signal.aborted && error.reason !== 'NO_LEADER') for (const waiter of waiters) waiter.settle(error);
    }
    this.polls.delete(poll);
    this.add(waiters);
  }
}

interface Waiter {
  readonly job: JobRef & { readonly seen: string | undefined };
  isSettled: boolean;
  settle(outcome: JobUpdate | RpcError): void;
}

interface Poll {
  readonly waiters: readonly Waiter[];
  readonly ending: AbortController;
}

const SMALL_POLLS_MAX = 16;

import { Attempts, type Clock, LIMITS, type RpcCode, RpcError, type Wait } from '../base/index.js';
import { type CallOptions, type MethodRef, watchSignals, withInheritedHeaders } from '../rpc/index.js';
import { nextTick } from '../system/index.js';
import type { CallEnvironment } from './calls/environment.js';
import type { CurrentDirector } from './current-director.js';

/**
 * Waits for news of any number of jobs with a few long polls, through any outage of the directors. All handlers of a node
 * share its client, and therefore its polls, also from the threads and processes of a pool.
 */
export class JobPolls {
  private readonly method: MethodRef;
  private readonly director: Pick<CurrentDirector, 'leader'>;
  private readonly env: Pick<CallEnvironment, 'clock' | 'random' | 'waiting'>;
  private unsent: Waiter[] = [];
  /** The polls that are merged when there are too many of them. */
  private readonly smallPolls = new Set<Poll>();

  constructor(method: MethodRef, director: JobPolls['director'], env: JobPolls['env']) {
    this.method = method;
    this.director = director;
    this.env = env;
  }

  /**
   * Answers the poll for one job when that job has news. Of the options, only `signal` and `context` apply.
   *
   * @throws RpcError `CLOSED`, the error of the signal or the context, or the permanent failure of a poll for only this job
   */
  wait({ jobs: [job] }: PollRequest, options: CallOptions): Promise<readonly Update[]> {
    return new Promise((resolve, reject) => {
      // Handlers share polls, so each job carries the headers that its own request would have.
      const askedWith = withInheritedHeaders(options);
      const waiter = new Waiter(askedWith === undefined ? job : { askedWith, ...job }, resolve, reject);
      if (options.signal !== undefined || options.context !== undefined) waiter.watch(this.env.clock, options);
      this.enqueue(waiter);
    });
  }

  private enqueue(waiter: Waiter): void {
    if (waiter.isSettled) return;
    // The waits that begin together share a poll.
    if (this.unsent.length === 0) nextTick(() => this.send());
    waiter.poll = undefined;
    this.unsent.push(waiter);
  }

  private send(): void {
    const waiters = this.unsent.filter(({ isSettled }) => !isSettled);
    this.unsent = [];
    // Their waiters return together, and are merged.
    if (this.smallPolls.size >= SMALL_POLLS_MAX) for (const poll of this.smallPolls) poll.ending.abort();
    while (waiters.length > 0) {
      const poll = pollOf(waiters.splice(0, LIMITS.jobsPerRequestMax));
      if (poll.waiters.length < LIMITS.jobsPerRequestMax / 4) this.smallPolls.add(poll);
      void this.run(poll);
    }
  }

  private async run(poll: Poll): Promise<void> {
    const error = await this.request(poll);
    this.smallPolls.delete(poll);
    if (error === undefined || poll.ending.signal.aborted) {
      for (const waiter of poll.waiters) this.enqueue(waiter);
    } else if (error.reason === 'CLOSED' || poll.waiters.length === 1) {
      for (const waiter of poll.waiters) waiter.fail(error);
    } else {
      this.split(poll);
    }
  }

  /** Sends a poll until it is answered, and passes on the updates. Returns the error if it is aborted or fails permanently. */
  private async request({ waiters, ending: { signal } }: Poll): Promise<RpcError | undefined> {
    const { random, waiting } = this.env;
    const request = { jobs: waiters.map(({ job }) => job), isBrief: true };
    for (;;) {
      try {
        const updates = (await this.director.leader(this.method, request, { signal })) as readonly Update[];
        for (const update of updates) waiters[update.at]?.answer(update);
        return undefined;
      } catch (thrown) {
        const error = RpcError.from(thrown);
        if (signal.aborted || !isOutage(error)) return error;
        const pauseMs = Math.max(error.retryAfterMs ?? 0, PAUSE_MS_MIN * (1 + random.float()));
        const call = { attempts: Attempts.single(Number.POSITIVE_INFINITY), options: { signal } };
        const ended = await waiting.pause(call, { pauseMs, explain: timeoutError });
        if (ended !== undefined) return ended;
      }
    }
  }

  /**
   * Polls each half of a failed poll, so that a wait fails only because of its own job. For example, one result exceeds
   * `rpc.messageBytesMax`, or several do together. The halves are not merged until they are answered.
   */
  private split(poll: Poll): void {
    const waiters = poll.waiters.filter(({ isSettled }) => !isSettled);
    const halfSize = Math.ceil(waiters.length / 2);
    while (waiters.length > 0) void this.run(pollOf(waiters.splice(0, halfSize)));
  }
}

/** The request of `flotilla.jobs.wait`. The client does not interpret the jobs. */
export interface PollRequest {
  readonly jobs: readonly object[];
}

interface Update {
  /** The position of the job in the request. */
  at: number;
}

/** The wait for one job. A client may have hundreds of thousands, so one without a signal allocates nothing else. */
class Waiter {
  readonly job: unknown;
  poll: Poll | undefined = undefined;
  isSettled = false;
  private readonly resolve: (updates: readonly Update[]) => void;
  private readonly reject: (error: RpcError) => void;
  private wait: Wait | undefined = undefined;

  constructor(job: unknown, resolve: Waiter['resolve'], reject: Waiter['reject']) {
    this.job = job;
    this.resolve = resolve;
    this.reject = reject;
  }

  /** Lets the signal and the context end the wait. */
  watch(clock: Clock, options: CallOptions): void {
    const attempts = Attempts.single(options.context?.deadline ?? Number.POSITIVE_INFINITY);
    const fail = (error: RpcError | undefined): void => this.fail(error as RpcError);
    this.wait = attempts.wait(clock, { signal: watchSignals(options), timeoutError }, fail);
  }

  answer(update: Update): void {
    this.wait?.stop();
    this.isSettled = true;
    update.at = 0;
    this.resolve([update]);
  }

  fail(error: RpcError): void {
    if (this.isSettled) return;
    this.wait?.stop();
    this.isSettled = true;
    if (this.poll !== undefined) leave(this.poll);
    // The job continues, so a handler that passes the error on must not appear to have done nothing.
    this.reject(error.asMaybeExecuted());
  }
}

interface Poll {
  readonly waiters: readonly Waiter[];
  /** The number of waiters that have not failed. */
  waitingCount: number;
  readonly ending: AbortController;
}

function pollOf(waiters: readonly Waiter[]): Poll {
  const poll = { waiters, waitingCount: waiters.length, ending: new AbortController() };
  for (const waiter of waiters) waiter.poll = poll;
  return poll;
}

/** Ends a poll with its last waiter. */
function leave(poll: Poll): void {
  poll.waitingCount -= 1;
  if (poll.waitingCount === 0) poll.ending.abort();
}

/**
 * Whether an error describes the present state of the directors, such as a shutdown or a full disk, and not the request.
 * The code decides, because a follower does not pass on every reason of its leader.
 */
function isOutage({ reason, retryable, code }: RpcError): boolean {
  return reason !== 'CLOSED' && (retryable || OUTAGE_CODES.includes(code));
}

function timeoutError(): RpcError {
  return RpcError.of('DEADLINE', 'the call timed out waiting for a job');
}

const OUTAGE_CODES: readonly RpcCode[] = [
  'UNAVAILABLE',
  'DEADLINE_EXCEEDED',
  'RESOURCE_EXHAUSTED',
  'CANCELLED',
  'ABORTED',
];
const SMALL_POLLS_MAX = 16;
const PAUSE_MS_MIN = 250;

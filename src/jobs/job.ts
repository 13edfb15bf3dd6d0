import { REASONS, RpcError } from '../base/index.js';
import { readOptions } from './options.js';
import { fromBytes, type JobRef, type JobUpdate } from './protocol/messages.js';
import { hasEnded, type JobStatus } from './protocol/status.js';
import type { JobServiceClient, JobUpdates } from './updates.js';

/**
 * The handle of a job, in any process. All methods need the permission to call the job's method, and all but `status` and
 * `remove` fail with `JOB_UNKNOWN` if there is no such job.
 */
export interface Job<Out = unknown> {
  /** `service.method`. */
  readonly method: string;
  readonly id: string;
  /** `undefined` if the job was never submitted, or is no longer kept. */
  status(): Promise<JobSnapshot<Out> | undefined>;
  /**
   * Waits for the outcome, also through outages. The result of a stream is its last message.
   *
   * @throws RpcError the error of the last attempt, `JOB_INTERRUPTED`, `JOB_CANCELLED`
   */
  result(options?: JobWaitOptions): Promise<Out>;
  /** Yields the latest message of a stream whenever it changes, which may skip some. Ends with the result, or throws like {@link result}. */
  progress(options?: JobWaitOptions): AsyncGenerator<Out, void>;
  /** Ends the job, and aborts the signal of a running attempt. Returns false if it already has another outcome. */
  cancel(): Promise<boolean>;
  /** Starts a failed, interrupted or cancelled job again, with all its attempts. Returns false in any other state. */
  retry(): Promise<boolean>;
  /** Cancels and deletes the job, which frees its id. */
  remove(): Promise<void>;
}

export interface JobSnapshot<Out = unknown> extends JobStatus {
  /** The latest message of a running stream. */
  readonly progress?: Out;
  /** Set if the job has succeeded. */
  readonly result?: Out;
}

export interface JobWaitOptions {
  /** Ends the wait, but not the job. */
  readonly signal?: AbortSignal | undefined;
}

export class JobHandle<Out> implements Job<Out> {
  readonly method: string;
  readonly id: string;
  readonly #service: JobServiceClient;
  readonly #updates: JobUpdates;

  constructor({ method, id }: JobRef, service: JobServiceClient, updates: JobUpdates) {
    this.method = method;
    this.id = id;
    this.#service = service;
    this.#updates = updates;
  }

  async status(): Promise<JobSnapshot<Out> | undefined> {
    const { status, output } = await this.#service.get({ method: this.method, id: this.id });
    if (status === undefined || output === undefined) return status;
    return { ...status, [status.state === 'succeeded' ? 'result' : 'progress']: fromBytes(output) };
  }

  async result(options?: JobWaitOptions): Promise<Out> {
    return fromBytes(
      this.outputOf(await this.#updates.next(this, undefined, readOptions('wait', options).signal)),
    ) as Out;
  }

  async *progress(options?: JobWaitOptions): AsyncGenerator<Out, void> {
    const { signal } = readOptions('wait', options);
    let last: Uint8Array | undefined;
    for (let seen: string | undefined = ''; seen !== undefined; ) {
      const update: JobUpdate = await this.#updates.next(this, seen, signal);
      const output = this.outputOf(update);
      if (last === undefined || Buffer.compare(last, output) !== 0) yield fromBytes(output) as Out;
      [last, seen] = [output, update.seen];
    }
  }

  async cancel(): Promise<boolean> {
    return this.statusOf(await this.change('cancel')).state === 'cancelled';
  }

  async retry(): Promise<boolean> {
    const { state, atMs } = this.statusOf({ at: 0, status: await this.status() });
    if (!hasEnded(state) || state === 'succeeded') return false;
    this.statusOf(await this.change('retry', atMs));
    return true;
  }

  async remove(): Promise<void> {
    await this.change('remove');
  }

  private change(action: 'cancel' | 'retry' | 'remove', atMs?: number): Promise<JobUpdate> {
    return this.#service.change({ method: this.method, id: this.id, action, atMs });
  }

  private statusOf({ status, lacks }: JobUpdate): JobStatus {
    if (status !== undefined) return status;
    if (lacks !== undefined)
      throw RpcError.of('FORBIDDEN', `reading this job needs the permission ${lacks}`, { details: { right: lacks } });
    throw RpcError.of(
      'JOB_UNKNOWN',
      `${this.method} has no job ${JSON.stringify(this.id)}: it was never submitted, or is no longer kept`,
    );
  }

  private outputOf(update: JobUpdate): Uint8Array {
    const { error } = this.statusOf(update);
    if (update.output !== undefined || error === undefined) return update.output as Uint8Array;
    const { code, message, details, maybeExecuted, cause } = error;
    const reason = Object.hasOwn(REASONS, error.reason) ? error.reason : 'APPLICATION';
    throw new RpcError(code, message, { reason, details, maybeExecuted, retryable: false, cause });
  }
}

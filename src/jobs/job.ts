import {
  asOperationError,
  interruptible,
  linkSignals,
  operationError,
  REASONS,
  RpcError,
  setCalledMethod,
  setOrigin,
} from '../base/index.js';
import { type JobServiceClient, nextUpdate } from './directors.js';
import { type JobChildrenOptions, readOptions } from './options.js';
import { readPages } from './pages.js';
import { jobFrame } from './protocol/job-frame.js';
import { fromBytes, type JobUpdate, type StampedRef, unknownJob } from './protocol/messages.js';
import { ADMINISTER, foreignJob } from './protocol/permissions.js';
import { isUnsuccessful, type JobAttempt, type JobError, type JobStatus, originOfStored } from './protocol/status.js';

/**
 * The handle of a job, in any process. All methods need the permission to call the job's method, and fail with `FORBIDDEN` for
 * another submitter's job, unless its method is `shared`. All but `status` and `remove` fail with `JOB_UNKNOWN` if there is no such job.
 * The handle from a submit belongs to that job alone, while the one from `get` reaches whichever job has the id.
 */
export interface Job<Out = unknown> {
  /** `service.method`. */
  readonly method: string;
  readonly id: string;
  /** Whether the submit that returned this handle found the same job, and stored none. `undefined` after `get`. */
  readonly isDuplicate?: boolean | undefined;
  /** `undefined` if the job was never submitted, or is no longer kept. */
  status(): Promise<JobSnapshot<Out> | undefined>;
  /**
   * Returns the input, or `undefined` if the job has succeeded, because its result replaces the input.
   *
   * @throws RpcError `FORBIDDEN` unless the client has submitted the job or is an administrator
   */
  input(): Promise<unknown>;
  /**
   * Waits for the outcome, also through outages. The result of a stream is its last message.
   *
   * @throws RpcError the error of the last attempt, `JOB_INTERRUPTED`, `JOB_CANCELLED`
   */
  result(options?: JobWaitOptions): Promise<Out>;
  /** Yields the latest message of a stream whenever it changes, which may skip some. Ends with the result, or throws like {@link result}. */
  progress(options?: JobWaitOptions): AsyncGenerator<Out, void>;
  /** Ends the job and its children, and aborts the signal of a running attempt. Returns false if it already has another outcome. */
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
  /** The last 5 attempts that have ended, oldest first. Only the submitter and administrators receive them. */
  readonly attempts?: readonly JobAttempt[];
}

export interface JobWaitOptions {
  /** Ends the wait, but not the job. */
  readonly signal?: AbortSignal | undefined;
}

/**
 * Returns the jobs that a job has submitted with `parent`, by method and then oldest first.
 *
 * @throws RpcError `JOB_UNKNOWN`, `FORBIDDEN`
 */
export async function childrenOf(job: Job, options?: JobChildrenOptions): Promise<readonly JobStatus[]> {
  // The handle may come from another copy of the package.
  const handle = job as Partial<JobHandle<unknown>> | undefined;
  if (typeof handle?.children === 'function') return await handle.children(options);
  throw operationError('INPUT_INVALID', 'childrenOf() takes the handle of a job, as a submit or get(id) returns it');
}

export class JobHandle<Out> implements Job<Out> {
  readonly method: string;
  readonly id: string;
  readonly #service: JobServiceClient;
  readonly #isDuplicate: boolean | undefined;
  /** Set by a submit, so that its handle never reaches a later job with the same id. */
  readonly #stamp: string | undefined;

  constructor({ method, id, stamp }: StampedRef, service: JobServiceClient, isDuplicate?: boolean) {
    this.method = method;
    this.id = id;
    this.#service = service;
    this.#isDuplicate = isDuplicate;
    this.#stamp = stamp;
  }

  get isDuplicate(): boolean | undefined {
    return this.#isDuplicate;
  }

  async status(): Promise<JobSnapshot<Out> | undefined> {
    const { status, output, attempts } = await this.#service.get(this.#ref());
    if (status === undefined) return undefined;
    const snapshot = attempts === undefined ? status : { ...status, attempts };
    if (output === undefined) return snapshot;
    return { ...snapshot, [status.state === 'succeeded' ? 'result' : 'progress']: fromBytes(output) };
  }

  async input(): Promise<unknown> {
    const update = await this.#service.get({ ...this.#ref(), withInput: true });
    return this.statusOf(update).state === 'succeeded' ? undefined : fromBytes(update.input as Uint8Array);
  }

  async result(options?: JobWaitOptions): Promise<Out> {
    const update = await nextUpdate(this.#service, this.#ref(), readOptions('wait', options).signal);
    return fromBytes(this.outputOf(update)) as Out;
  }

  progress(options?: JobWaitOptions): AsyncGenerator<Out, void> {
    return interruptible((left) => this.outputs(options, left));
  }

  private async *outputs(options: JobWaitOptions | undefined, left: AbortSignal): AsyncGenerator<Out, void> {
    const { signal } = readOptions('wait', options);
    let last: Uint8Array | undefined;
    for (let seen: string | undefined = ''; seen !== undefined;) {
      const either = linkSignals(signal, left);
      const update: JobUpdate = await nextUpdate(this.#service, { ...this.#ref(), seen }, either.signal).finally(
        either.unlink,
      );
      const output = this.outputOf(update);
      if (last === undefined || Buffer.compare(last, output) !== 0) yield fromBytes(output) as Out;
      last = output;
      seen = update.seen;
    }
  }

  async children(options?: JobChildrenOptions): Promise<readonly JobStatus[]> {
    const { after, limit, ...selection } = readOptions('children', options);
    return await readPages(limit, (last, size) =>
      this.#service.children({ ...this.#ref(), ...selection, after: last ?? after, limit: size }),
    );
  }

  async cancel(): Promise<boolean> {
    return this.statusOf(await this.change('cancel')).state === 'cancelled';
  }

  async retry(): Promise<boolean> {
    const { state, atMs } = this.statusOf({ at: 0, status: await this.status() });
    if (!isUnsuccessful(state)) return false;
    this.statusOf(await this.change('retry', atMs));
    return true;
  }

  async remove(): Promise<void> {
    await this.change('remove');
  }

  #ref(): StampedRef {
    const { method, id } = this;
    return this.#stamp === undefined ? { method, id } : { method, id, stamp: this.#stamp };
  }

  private change(action: 'cancel' | 'retry' | 'remove', atMs?: number): Promise<JobUpdate> {
    return this.#service.change({ ...this.#ref(), action, atMs });
  }

  private statusOf({ status, lacks }: JobUpdate): JobStatus {
    if (status !== undefined) return status;
    if (lacks === undefined) throw unknownJob(this);
    if (lacks === ADMINISTER) throw foreignJob(this.method);
    throw operationError('FORBIDDEN', `reading this job needs the permission ${lacks}`, { details: { right: lacks } });
  }

  private outputOf(update: JobUpdate): Uint8Array {
    if (update.output !== undefined) return update.output;
    // A job that has news but no output has ended with an error.
    const error = this.statusOf(update).error as JobError;
    const { code, message, details, maybeExecuted, cause, failureId, failedNode } = error;
    const reason = Object.hasOwn(REASONS, error.reason) ? error.reason : 'APPLICATION';
    const failure = new RpcError(code, message, {
      reason,
      details,
      maybeExecuted,
      retryable: false,
      cause,
      failureId,
      failedNode,
    });
    // The message is the handler's own. The stack tells which of a parent's many children has failed.
    const frames = (error.child === undefined ? '' : jobFrame(error.child)) + jobFrame(this);
    failure.stack = String(failure.stack).replace(/(?=\n {4}at )|$/, () => frames);
    throw asOperationError(setOrigin(setCalledMethod(failure, this.method), originOfStored(error)));
  }
}

import { forEachConcurrently, isRecord, RpcError } from '../base/index.js';
import { earlierNamesOf, type MethodRef } from '../rpc/index.js';
import { type JobServiceClient, nextUpdate } from './directors.js';
import type { Job } from './job.js';
import type { JobSubmission, JobUpdate, SubmitRequest, WaitRequest } from './protocol/messages.js';

/**
 * Chooses among the names of a renamed method. A job stays under the name with which it was stored, and directors do not know that
 * the names belong together. Without this, a retried parent would not find its children, and would run them again.
 */
export class JobNames {
  /** The current name comes first. */
  private readonly names: readonly string[];
  private readonly directors: JobServiceClient;

  /** @throws FlotillaError `SERVICE_INVALID` */
  constructor(ref: MethodRef, directors: JobServiceClient) {
    this.names = [ref.name, ...earlierNamesOf(ref)];
    this.directors = directors;
  }

  get isRenamed(): boolean {
    return this.names.length > 1;
  }

  /** The directors as the handle from `get` uses them: each request goes to the name that has the job. */
  get searching(): JobServiceClient {
    const { directors } = this;
    return {
      ...directors,
      get: (request, options) => this.search((method) => directors.get({ ...request, method }, options)),
      children: async (request, options) => {
        const { method } = await this.locate(request.id);
        return await directors.children({ ...request, method }, options);
      },
      change: async (request, options) => {
        if (request.action !== 'remove')
          return await this.search((method) => directors.change({ ...request, method }, options));
        // The reply to a removal does not say whether the job existed.
        const { method } = await this.locate(request.id);
        return await directors.change({ ...request, method }, options);
      },
      wait: async ({ jobs }, options) => {
        const job = jobs[0] as WaitRequest['jobs'][number];
        return [await this.search((method) => nextUpdate(directors, { ...job, method }, options?.signal))];
      },
    };
  }

  /** The name that has a job with this id. Without one, the first name that the client may call. */
  async locate(id: string, signal?: AbortSignal): Promise<JobLocation> {
    return await this.ask((method) => this.directors.get({ method, id }, { signal }));
  }

  /** Submits each job under the name that {@link locate} returns. All new jobs share the last request, with the transaction. */
  async submit(request: SubmitRequest, send: Send, signal: AbortSignal | undefined): Promise<Job[]> {
    const [first] = request.jobs;
    if (first === undefined) return await send(request);
    const locations = new Map<JobSubmission, JobLocation>();
    // Generated ids are all new, so one of them is enough to find the name.
    const hasIds = request.requestId !== undefined;
    await forEachConcurrently(hasIds ? request.jobs : [first], LOOKUPS_MAX, async (job) => {
      locations.set(job, await this.locate(job.id, signal));
    });
    const found = [...locations.values()];
    // If all jobs exist, those under the newest name may have been stored with this transaction.
    const newest = this.names.find((name) => found.some(({ method }) => method === name)) as string;
    const last = found.find(({ exists }) => !exists)?.method ?? newest;
    const handles = new Map<JobSubmission, Job | undefined>();
    for (const method of [...this.names.filter((name) => name !== last), last]) {
      const jobs = request.jobs.filter((job) => (locations.get(job)?.method ?? last) === method);
      if (jobs.length === 0) continue;
      const transaction = method === last ? request.transaction : undefined;
      const sent = await send({ ...request, method, jobs, transaction });
      for (const [at, job] of jobs.entries()) handles.set(job, sent[at]);
    }
    return request.jobs.map((job) => handles.get(job) as Job);
  }

  /** Returns or throws the answer for the name that has the job. */
  private async search(request: Request): Promise<JobUpdate> {
    return await (await this.ask(request)).answer;
  }

  /** Makes a request for each name, until one has the job. */
  private async ask(request: Request): Promise<JobLocation> {
    let allowed: JobLocation | undefined;
    let forbidden: JobLocation | undefined;
    for (const method of this.names) {
      const answer = request(method);
      const { status, output, lacks } = await answer.catch(asUpdate);
      if (lacks === `call:${method}`) forbidden ??= { method, exists: false, answer };
      else if ((status ?? output ?? lacks) === undefined) allowed ??= { method, exists: false, answer };
      else return { method, exists: true, answer };
    }
    return allowed ?? (forbidden as JobLocation);
  }
}

interface JobLocation {
  readonly method: string;
  readonly exists: boolean;
  readonly answer: Promise<JobUpdate>;
}

type Request = (method: string) => Promise<JobUpdate>;
type Send = (request: SubmitRequest) => Promise<Job[]>;

/** Gives a missing permission the form that it has in the reply to a wait, and rethrows any other error. */
function asUpdate(error: unknown): JobUpdate {
  const { reason, details } = RpcError.from(error);
  if (reason !== 'FORBIDDEN' || !isRecord(details) || typeof details.right !== 'string') throw error;
  return { at: 0, lacks: details.right };
}

const LOOKUPS_MAX = 64;

import type { JobState } from '../../../src/jobs/index.js';
import { type Change, type JobName, keyOf, type Method, type PlannedJob, type Tenant } from './program.js';

/** What clients and handlers have done and seen in one run. Times are those of the simulated clock. */
export class History {
  /** A job's header `tracestate` has a position in this list, so a handler knows which submit has stored its job. */
  readonly submits: Submit[] = [];
  readonly runs: Run[] = [];
  readonly outcomes: Outcome[] = [];
  readonly requests: Request[] = [];
  readonly retentions: { readonly tenant: Tenant; readonly method: Method; readonly atMs: number }[] = [];
  readonly trespasses: Trespass[] = [];
  readonly workerKillsMs: number[] = [];
  /** One after each step, and a last one when all families should have ended. */
  readonly listings: Listing[] = [];
  /** What is still stored or counted after the cleanup. */
  readonly leftovers: string[] = [];

  submitsOf(job: JobName): Submit[] {
    return this.submits.filter((submit) => keyOf(submit.job) === keyOf(job));
  }

  /** Whether a client or a second parent has used the id of a child. Submissions of one parent count as one. */
  isContested(job: JobName): boolean {
    const parents = new Set(this.submitsOf(job).map(({ parent }) => parent && keyOf(parent.submit.job)));
    return parents.size > 1 || parents.has(undefined);
  }

  /** The job, and all that have ever been its ancestors. */
  lineageOf(job: JobName): JobName[] {
    // Grows during the loop.
    const lineage = new Map([[keyOf(job), job]]);
    for (const member of lineage.values()) {
      for (const { parent } of this.submitsOf(member)) {
        if (parent !== undefined) lineage.set(keyOf(parent.submit.job), parent.submit.job);
      }
    }
    return [...lineage.values()];
  }

  /** The jobs that have disappeared although no client has removed them, with the time of the first listing that lacks them. */
  expiries(): { readonly job: JobName; readonly atMs: number }[] {
    return this.listings.slice(1).flatMap(({ jobs, atMs }, at) => {
      const before = this.listings[at]!;
      return [...before.jobs.values()]
        .filter((job) => !jobs.has(keyOf(job)) && !this.wasRequested(['remove'], [job], before.atMs, atMs))
        .map((job) => ({ job, atMs }));
    });
  }

  /** Whether such a request for one of the jobs may have taken effect in the period. */
  wasRequested(types: readonly Request['type'][], jobs: readonly JobName[], fromMs: number, toMs: number): boolean {
    const keys = jobs.map(keyOf);
    return this.requests.some(
      ({ type, job, atMs, endMs }) =>
        types.includes(type) && keys.includes(keyOf(job)) && endMs >= fromMs && atMs <= toMs,
    );
  }
}

export interface Submit {
  readonly job: PlannedJob;
  /** `undefined` for a client's submit. */
  readonly parent: Run | undefined;
  readonly atMs: number;
  reply?: { readonly atMs: number; readonly isDuplicate: boolean };
}

/** One start of a handler. */
export interface Run {
  /** The submit that has stored its job. */
  readonly submit: Submit;
  readonly atMs: number;
  hasThrown: boolean;
  returnedAtMs?: number;
}

/** What a submitter has received for its job: a result, or the reason of an error. */
export interface Outcome {
  readonly submit: Submit;
  readonly atMs: number;
  readonly result?: string | undefined;
  readonly reason?: string | undefined;
}

/** A client's request that the cluster has accepted. */
export interface Request {
  readonly type: Change | 'submit';
  readonly job: JobName;
  readonly atMs: number;
  readonly endMs: number;
}

export interface Trespass {
  readonly job: JobName;
  readonly operation: string;
  readonly atMs: number;
  /** `undefined` if the operation has succeeded. */
  readonly reason: string | undefined;
}

/** All stored jobs, by their keys. */
export interface Listing {
  readonly atMs: number;
  readonly jobs: ReadonlyMap<string, JobName & { readonly state: JobState }>;
}

import type { JobDetails, JobName, JobsPage, StoredWork } from './snapshot.js';

/** The jobs that one viewer may see. Its methods throw the `RpcError` of the leader. */
export interface JobReader {
  queues(): Promise<StoredWork['jobs']>;
  /** One page of a method's jobs, oldest first. */
  list(query: JobsQuery): Promise<JobsPage>;
  /** One page of a job's direct children, by method and then oldest first. */
  children(query: ChildrenQuery): Promise<JobsPage>;
  /** The jobs with exactly this id. Each method can have one. */
  search(id: string): Promise<JobsPage>;
  /** `undefined` if there is no such job. */
  open(method: string, id: string): Promise<JobDetails | undefined>;
}

/** The leader validates it. */
export interface JobsQuery {
  readonly method: string;
  readonly state?: string | undefined;
  /** The `sequence` of the last job of the previous page. */
  readonly after: number;
}

/** It names the parent. The leader validates it. */
export interface ChildrenQuery extends JobName {
  readonly state?: string | undefined;
  /** The last child of the previous page. */
  readonly after?: { readonly method: string; readonly sequence: number } | undefined;
}

/** Searches by the query's `id`, or else lists by its `method`, `state` and `after`. */
export async function findJobs(reader: JobReader | undefined, query: URLSearchParams): Promise<JobsPage> {
  if (reader === undefined) return { jobs: [], more: false };
  const id = query.get('id');
  if (id !== null) return await reader.search(id);
  return await reader.list({
    method: query.get('method') ?? '',
    state: query.get('state') || undefined,
    after: Number(query.get('after')),
  });
}

/** Lists the children of the query's `method` and `id`, by its `state`, `afterMethod` and `after`. */
export async function findChildren(reader: JobReader | undefined, query: URLSearchParams): Promise<JobsPage> {
  if (reader === undefined) return { jobs: [], more: false };
  const afterMethod = query.get('afterMethod');
  return await reader.children({
    method: query.get('method') ?? '',
    id: query.get('id') ?? '',
    state: query.get('state') || undefined,
    after: afterMethod === null ? undefined : { method: afterMethod, sequence: Number(query.get('after')) },
  });
}

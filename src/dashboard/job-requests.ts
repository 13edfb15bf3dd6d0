import type { JobDetails, JobsPage, StoredWork } from './snapshot.js';

/** The jobs that one viewer may see. Its methods throw the `RpcError` of the leader. */
export interface JobReader {
  queues(): Promise<StoredWork['jobs']>;
  /** One page of a method's jobs, oldest first. */
  list(query: JobsQuery): Promise<JobsPage>;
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

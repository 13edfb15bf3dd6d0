import { LIMITS } from '../base/index.js';
import type { JobPosition } from './protocol/messages.js';
import type { JobStatus } from './protocol/status.js';

/** Reads up to `size` jobs of a list. `last` is the last job of the previous page. */
type PageReader = (last: JobPosition | undefined, size: number) => Promise<readonly JobStatus[]>;

/** Returns the first `limit` jobs of a list, or all of them. */
export async function readPages(limit: number | undefined, read: PageReader): Promise<JobStatus[]> {
  const jobs: JobStatus[] = [];
  for (;;) {
    const last = jobs.at(-1);
    const size = Math.min((limit ?? Number.POSITIVE_INFINITY) - jobs.length, LIMITS.jobsPerRequestMax);
    const page = await read(last && { method: last.method, sequence: last.sequence }, size);
    jobs.push(...page);
    if (page.length < size || jobs.length === limit) return jobs;
  }
}

import { useEffect, useState } from 'preact/hooks';
import type { JobName, JobsPage } from '../snapshot.js';
import { JobTable } from './job-table.js';
import { Subpanel } from './panel.js';
import { useAnswer } from './use-answer.js';

/** A search, or the jobs of a method. An empty `state` selects all of them. */
export type JobSelection = { readonly id: string } | { readonly method: string; readonly state: string };

/** Lists jobs, one page at a time. A search with one match also opens it. */
export function JobList(props: {
  readonly selection: JobSelection;
  readonly revision: number;
  readonly onOpen: (name: JobName) => void;
  readonly onClose: () => void;
}) {
  const { selection, revision, onOpen, onClose } = props;
  // The sequence of the last job on each earlier page.
  const [pageEnds, setPageEnds] = useState<readonly number[]>([]);
  const query = new URLSearchParams({ ...selection, after: String(pageEnds.at(-1) ?? 0) });
  const { body: page, trouble, refresh } = useAnswer<JobsPage>(`/dashboard/jobs?${query}`, { revision });
  const jobs = page?.jobs ?? [];
  const last = jobs.at(-1);
  const isSearch = 'id' in selection;
  const match = isSearch && jobs.length === 1 ? last : undefined;
  // Loading the same match again must not replace a job that the user has opened since.
  useEffect(() => {
    if (match !== undefined) onOpen(match);
  }, [match?.method]);
  const title = isSearch
    ? `Jobs with the id ${selection.id}`
    : `${selection.method}: ${selection.state || 'all'} jobs, oldest first`;
  return (
    <Subpanel
      id="job-list"
      title={title}
      isLoaded={page !== undefined}
      trouble={trouble}
      onRefresh={refresh}
      onClose={onClose}
    >
      <JobTable jobs={jobs} onOpen={onOpen} />
      {pageEnds.length > 0 && (
        <button type="button" onClick={() => setPageEnds(pageEnds.slice(0, -1))}>
          Older
        </button>
      )}
      {page?.more === true && last !== undefined && (
        <button type="button" onClick={() => setPageEnds([...pageEnds, last.sequence])}>
          Newer
        </button>
      )}
    </Subpanel>
  );
}

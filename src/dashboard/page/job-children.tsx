import { useState } from 'preact/hooks';
import type { JobSummary, JobsPage } from '../snapshot.js';
import type { JobProps } from './job-link.js';
import { JOB_STATES, JobTable } from './job-table.js';
import { OutOfDate } from './panel.js';
import { useAnswer } from './use-answer.js';

/** The direct children of a job, one page at a time. It is hidden if the job has none. */
export function JobChildren({ name, revision, onOpen }: JobProps & { readonly revision: number }) {
  // `undefined` until the user filters or pages.
  const [selection, setSelection] = useState<Selection | undefined>(undefined);
  const { state, pageEnds } = selection ?? { state: '', pageEnds: [] };
  const query = new URLSearchParams({ method: name.method, id: name.id, state });
  const after = pageEnds.at(-1);
  if (after !== undefined) {
    query.set('afterMethod', after.method);
    query.set('after', String(after.sequence));
  }
  const { body: page, trouble } = useAnswer<JobsPage>(`/dashboard/children?${query}`, { revision });
  const last = page?.jobs.at(-1);
  if (selection === undefined && last === undefined && trouble === undefined) return null;
  return (
    <div id="job-children" class="subpanel">
      <div class="filter">
        <h3>Children</h3>
        <select
          aria-label="State of the children"
          value={state}
          onChange={(event) => setSelection({ state: event.currentTarget.value, pageEnds: [] })}
        >
          <option value="">All states</option>
          {JOB_STATES.map((title) => (
            <option key={title} value={title.toLowerCase()}>
              {title}
            </option>
          ))}
        </select>
      </div>
      {page !== undefined && <OutOfDate trouble={trouble} />}
      {page === undefined ? (
        <p class="note">{trouble === undefined ? 'Loading…' : `not shown: ${trouble}`}</p>
      ) : (
        <JobTable jobs={page.jobs} onOpen={onOpen} />
      )}
      {after !== undefined && (
        <button type="button" onClick={() => setSelection({ state, pageEnds: pageEnds.slice(0, -1) })}>
          Previous
        </button>
      )}
      {page?.more === true && last !== undefined && (
        <button type="button" onClick={() => setSelection({ state, pageEnds: [...pageEnds, last] })}>
          Next
        </button>
      )}
    </div>
  );
}

interface Selection {
  /** Empty for all states. */
  readonly state: string;
  /** The last child on each earlier page. */
  readonly pageEnds: readonly JobSummary[];
}

import { useState } from 'preact/hooks';
import type { JobName, StoredWork } from '../snapshot.js';
import { count, dateTime, plural } from './format.js';
import { JobLink } from './job-link.js';
import { JobList, type JobSelection } from './job-list.js';
import { JOB_STATES } from './job-table.js';
import { WaitRow, waitText } from './job-wait.js';
import { type ActionProps, OpenJob } from './open-job.js';
import { Mark, Panel, type Staleness, Table } from './panel.js';

/** The job counts of each method, and below them the selected list and the open job. */
export function Jobs(props: Pick<StoredWork, 'jobs'> & ActionProps & Staleness) {
  const { jobs, trouble, revision, onAction } = props;
  // Each selection gets a new key, so that repeating one loads its list again.
  const [list, setList] = useState<{ readonly selection: JobSelection; readonly key: number } | undefined>(undefined);
  const [open, setOpen] = useState<JobName | undefined>(undefined);
  const [id, setId] = useState('');
  const select = (selection: JobSelection): void => {
    setList({ selection, key: (list?.key ?? 0) + 1 });
    setOpen(undefined);
  };
  const search = (event: SubmitEvent): void => {
    event.preventDefault();
    select({ id });
  };
  return (
    <Panel id="jobs" title="Jobs" note="stored jobs, and the latest failures" trouble={trouble}>
      <form class="filter" onSubmit={search}>
        <label for="job-id">Job id</label>
        <input
          id="job-id"
          value={id}
          required
          autocomplete="off"
          spellcheck={false}
          onInput={(event) => setId(event.currentTarget.value)}
        />
        <button type="submit">Search</button>
      </form>
      <Table columns={['Method', ...JOB_STATES]}>
        {jobs.map((queue) => (
          <MethodRows key={queue.method} queue={queue} onSelect={select} onOpen={setOpen} onAction={onAction} />
        ))}
      </Table>
      {list !== undefined && (
        <JobList
          key={list.key}
          selection={list.selection}
          revision={revision}
          onOpen={setOpen}
          onClose={() => setList(undefined)}
        />
      )}
      {open !== undefined && (
        <OpenJob
          name={open}
          revision={revision}
          onAction={onAction}
          onOpen={setOpen}
          onClose={() => setOpen(undefined)}
        />
      )}
    </Panel>
  );
}

function MethodRows(props: {
  readonly queue: StoredWork['jobs'][number];
  readonly onSelect: (selection: JobSelection) => void;
  readonly onOpen: (name: JobName) => void;
  readonly onAction: ActionProps['onAction'];
}) {
  const { queue, onSelect, onOpen, onAction } = props;
  const { method, paused, counts, backlog, failures } = queue;
  const verb = paused ? 'Resume' : 'Pause';
  return (
    <>
      <tr>
        <th scope="row" class="queue-name">
          {onAction !== undefined && (
            <button
              type="button"
              class="queue-action"
              aria-label={`${verb} ${method}`}
              onClick={() => onAction({ action: paused ? 'resume' : 'pause', method })}
            >
              {verb}
            </button>
          )}
          <button type="button" class="open" onClick={() => onSelect({ method, state: '' })}>
            {method}
          </button>{' '}
          {paused && <Mark level="warn">paused</Mark>}
        </th>
        {JOB_STATES.map((title) => title.toLowerCase()).map((state) => (
          <td key={state}>
            {counts[state] ? (
              <button
                type="button"
                class="open"
                title={`List the ${state} jobs of ${method}`}
                onClick={() => onSelect({ method, state })}
              >
                {count(counts[state])}
              </button>
            ) : (
              0
            )}
          </td>
        ))}
      </tr>
      {backlog.map((wait) => (
        <WaitRow key={wait.text} columns={1 + JOB_STATES.length}>
          {plural(wait.jobs, 'job')}: {waitText(wait)}
        </WaitRow>
      ))}
      {failures.map(({ id, state, atMs, error }) => (
        <tr key={id}>
          <td colSpan={1 + JOB_STATES.length} class="tags all bad">
            <JobLink name={{ method, id }} onOpen={onOpen} /> {state}, {dateTime(atMs)}:{' '}
            {error?.cause ?? error?.message}
          </td>
        </tr>
      ))}
    </>
  );
}

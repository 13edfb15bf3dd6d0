import { Fragment } from 'preact';
import type { JobSummary } from '../snapshot.js';
import { count, dateTime } from './format.js';
import { JobLink, type JobProps } from './job-link.js';
import { WaitRow, waitText } from './job-wait.js';
import { Table } from './panel.js';

/** One page of jobs. */
export function JobTable({ jobs, onOpen }: { readonly jobs: readonly JobSummary[] } & Pick<JobProps, 'onOpen'>) {
  if (jobs.length === 0) return <p class="note">No such jobs.</p>;
  return (
    <Table columns={COLUMNS}>
      {jobs.map((job) => (
        <Fragment key={`${job.method} ${job.id}`}>
          <tr>
            <th scope="row">
              <JobLink name={job} onOpen={onOpen} />
            </th>
            <td>{job.method}</td>
            <td>{job.fairnessKey ?? '–'}</td>
            <td class={job.state === 'failed' || job.state === 'interrupted' ? 'bad' : ''}>{job.state}</td>
            <td>{dateTime(job.atMs)}</td>
            <td>{count(job.failedAttempts)}</td>
          </tr>
          {job.wait && <WaitRow columns={COLUMNS.length}>{waitText(job.wait)}</WaitRow>}
        </Fragment>
      ))}
    </Table>
  );
}

const COLUMNS = ['Id', 'Method', 'Fairness key', 'State', 'At', 'Failures'];
export const JOB_STATES = ['Waiting', 'Delayed', 'Running', 'Succeeded', 'Failed', 'Interrupted', 'Cancelled'];

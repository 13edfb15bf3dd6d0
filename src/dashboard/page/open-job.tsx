import type { ComponentChildren } from 'preact';
import { useState } from 'preact/hooks';
import type { JobAction, JobDetails, JobErrorView, JobValueView } from '../snapshot.js';
import { count, dateTime } from './format.js';
import { JobChildren } from './job-children.js';
import { JobLink, type JobProps } from './job-link.js';
import { waitText } from './job-wait.js';
import { Subpanel } from './panel.js';
import { useAnswer } from './use-answer.js';

export interface ActionProps {
  /** Increases after each action. */
  readonly revision: number;
  /** Asks the user to confirm an action. `undefined` if jobs are read-only. */
  readonly onAction: ((request: JobAction) => void) | undefined;
}

/** One job with its input, outcome, last attempts and children. */
export function OpenJob(props: JobProps & ActionProps & { readonly onClose: () => void }) {
  const { name, onAction, onOpen, onClose } = props;
  const { method, id } = name;
  const [refreshes, setRefreshes] = useState(0);
  const refresh = (): void => setRefreshes((last) => last + 1);
  const revision = props.revision + refreshes;
  const { body: job, trouble } = useAnswer<JobDetails>(`/dashboard/job?${new URLSearchParams({ method, id })}`, {
    revision,
  });
  return (
    <Subpanel
      id="job"
      title={`Job ${id} of ${method}`}
      isLoaded={job !== undefined}
      trouble={trouble}
      buttons={job && <ActionButton job={job} onAction={onAction} />}
      onRefresh={refresh}
      onClose={onClose}
    >
      {job !== undefined && <Fields job={job} onOpen={onOpen} />}
      <JobChildren name={name} revision={revision} onOpen={onOpen} />
    </Subpanel>
  );
}

/** Offers the action that the job's state allows. */
function ActionButton({ job, onAction }: { readonly job: JobDetails } & Pick<ActionProps, 'onAction'>) {
  const { method, id, state, atMs, submittedAtMs } = job;
  if (onAction === undefined || state === 'succeeded') return null;
  return ['waiting', 'delayed', 'running'].includes(state) ? (
    <button type="button" onClick={() => onAction({ action: 'cancel', method, id, submittedAtMs })}>
      Cancel job
    </button>
  ) : (
    <button type="button" onClick={() => onAction({ action: 'retry', method, id, atMs })}>
      Retry job
    </button>
  );
}

function Fields({ job, onOpen }: { readonly job: JobDetails } & Pick<JobProps, 'onOpen'>) {
  const { parent, input, output, error } = job;
  return (
    <dl>
      <Field name="State">
        {job.state}, {dateTime(job.atMs)}
      </Field>
      <Field name="Waits because">{job.wait && waitText(job.wait)}</Field>
      <Field name="Submitted">
        {dateTime(job.submittedAtMs)} by {job.submitter}
      </Field>
      <Field name="User">{job.user}</Field>
      <Field name="Fairness key">{job.fairnessKey}</Field>
      <Field name="Priority">{job.priority}</Field>
      <Field name="Filter">{job.filter}</Field>
      <Field name="Worker">{job.worker}</Field>
      {parent && (
        <Field name="Parent">
          <JobLink name={parent} onOpen={onOpen} /> of {parent.method}
        </Field>
      )}
      <Field name="Input">{input && <Value value={input} />}</Field>
      <Field name={job.state === 'succeeded' ? 'Result' : 'Progress'}>{output && <Value value={output} />}</Field>
      <Field name="Error">{error && <Failure error={error} />}</Field>
      {error?.child && (
        <Field name="Failed child">
          <JobLink name={error.child} onOpen={onOpen} /> of {error.child.method}
        </Field>
      )}
      {job.attempts.map((attempt) => (
        <Attempt key={attempt.startedAtMs} attempt={attempt} />
      ))}
    </dl>
  );
}

function Attempt({ attempt }: { readonly attempt: JobDetails['attempts'][number] }) {
  const { startedAtMs, endedAtMs, worker, outcome, error } = attempt;
  // After a change of leader, the two times come from different clocks.
  const durationMs = Math.max(0, Math.round(endedAtMs - startedAtMs));
  return (
    <Field name="Attempt">
      {dateTime(startedAtMs)} on {worker}: {outcome} after {count(durationMs)} ms
      {error && <Failure error={error} />}
    </Field>
  );
}

/** A field without a value is hidden. */
function Field({ name, children }: { readonly name: string; readonly children: ComponentChildren }) {
  if (children === undefined) return null;
  return (
    <>
      <dt>{name}</dt>
      <dd>{children}</dd>
    </>
  );
}

function Failure({ error }: { readonly error: JobErrorView }) {
  const { code, reason, message, detailsJson, stack } = error;
  return (
    <>
      <p class="bad">
        {code} ({reason}): {message}
      </p>
      {detailsJson !== undefined && <Value value={{ json: detailsJson }} />}
      {stack !== undefined && (
        <details>
          <summary>Stack</summary>
          <TextBlock text={stack} />
        </details>
      )}
    </>
  );
}

function Value({ value }: { readonly value: JobValueView }) {
  if ('omitted' in value) return <span class="note">not shown: {value.omitted}</span>;
  return <TextBlock text={JSON.stringify(JSON.parse(value.json), null, 2)} />;
}

function TextBlock({ text }: { readonly text: string }) {
  // biome-ignore lint/a11y/noNoninteractiveTabindex: the text must be scrollable with the keyboard
  return <pre tabIndex={0}>{text}</pre>;
}

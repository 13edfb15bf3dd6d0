import type { JobName } from '../snapshot.js';

export interface JobProps {
  readonly name: JobName;
  readonly onOpen: (name: JobName) => void;
}

/** The id of a job, which opens it. */
export function JobLink({ name, onOpen }: JobProps) {
  return (
    <button type="button" class="open job-id" onClick={() => onOpen(name)}>
      {name.id}
    </button>
  );
}

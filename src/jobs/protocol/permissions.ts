import { LIMITS } from '../../base/index.js';

export const ADMINISTER = 'administer';
/** Replaces permissions that are too many or too long to store. Only the submitter and administrators then see the job. */
export const UNLISTED_PERMISSIONS = '';

/** Adds to the permissions that a job's handler has checked. */
export function withPermissions(before: readonly string[] = [], added: readonly string[]): readonly string[] {
  const all = [...new Set([...before, ...added])];
  const fits =
    all.length <= LIMITS.jobPermissionsMax && all.every(({ length }) => length <= LIMITS.jobPermissionCharsMax);
  return fits ? all : [UNLISTED_PERMISSIONS];
}

/** Explains why a job requires {@link ADMINISTER}. */
export const PERSONAL_JOB = 'the job is personal, because its handler looks at its caller';

/**
 * What a job's handler has read about its caller: the names of headers, or `ALL_HEADERS`. With `IDENTITY` the job is personal,
 * because the handler has read the peer, or a header that the submitter has sent.
 */
import { LIMITS } from '../../base/index.js';
import { ALL_HEADERS, IDENTITY } from '../../rpc/index.js';

export type CallerReads = readonly string[] | undefined;

/** The handler has checked a permission that the submitter lacks, so another client might get more from it. */
export const DENIAL = ':denial';

/** Names that are too many or too long to store count as all headers. */
export function withReads(before: CallerReads, added: CallerReads): CallerReads {
  if (added === undefined || added.every((name) => before?.includes(name))) return before;
  const all = [...new Set([...(before ?? []), ...added])];
  const fits =
    all.length <= LIMITS.jobPermissionsMax && all.every(({ length }) => length <= LIMITS.jobPermissionCharsMax);
  return fits ? all : [...all.filter((name) => name === IDENTITY || name === DENIAL), ALL_HEADERS];
}

export function isPersonal(reads: CallerReads): boolean {
  return reads?.includes(IDENTITY) === true;
}

export function wasDenied(reads: CallerReads): boolean {
  return reads?.includes(DENIAL) === true;
}

export function includesHeader(reads: CallerReads, name: string): boolean {
  return reads !== undefined && (reads.includes(name) || reads.includes(ALL_HEADERS));
}

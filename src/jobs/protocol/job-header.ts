/** Tells a handler its job. A header also reaches handlers in pools, and other copies of the package. */
export const JOB_HEADER = 'flotilla-job';

export interface JobHeader {
  readonly id: string;
  readonly attempt: number;
  readonly isLastAttempt: boolean;
  /** Identifies the claim. */
  readonly token: string;
  /** The name under which the job is stored, which may be an earlier one. */
  readonly method: string;
}

export function formatJobHeader({ id, attempt, isLastAttempt, token, method }: JobHeader): string {
  return `${attempt} ${encodeURIComponent(id)} ${isLastAttempt ? 'last' : 'more'} ${token} ${method}`;
}

export function parseJobHeader(value: string | undefined): JobHeader | undefined {
  const [attempt, id, remaining, token, method] = value?.split(' ') ?? [];
  if (id === undefined || token === undefined || method === undefined) return undefined;
  return { id: decodeURIComponent(id), attempt: Number(attempt), isLastAttempt: remaining === 'last', token, method };
}

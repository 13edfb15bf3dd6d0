/** Tells a handler its job. A header also reaches handlers in pools, and other copies of the package. */
export const JOB_HEADER = 'flotilla-job';

export interface JobHeader {
  readonly id: string;
  readonly attempt: number;
  readonly isLastAttempt: boolean;
  /** Identifies the claim. A 0.4.0 worker omits it. */
  readonly token: string | undefined;
  /** The name under which the job is stored, which may be an earlier one. Workers before 0.6.0 omit it. */
  readonly method?: string | undefined;
}

export function formatJobHeader({ id, attempt, isLastAttempt, token, method }: JobHeader): string {
  const header = `${attempt} ${encodeURIComponent(id)} ${isLastAttempt ? 'last' : 'more'} ${token}`;
  return method === undefined ? header : `${header} ${method}`;
}

export function parseJobHeader(value: string | undefined): JobHeader | undefined {
  const [attempt, id, remaining, token, method] = value?.split(' ') ?? [];
  if (id === undefined) return undefined;
  return { id: decodeURIComponent(id), attempt: Number(attempt), isLastAttempt: remaining === 'last', token, method };
}

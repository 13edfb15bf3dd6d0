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
  /** Distinguishes the job from earlier and later ones with its id, if the leader has sent that. */
  readonly stamp?: string | undefined;
}

export function formatJobHeader({ id, attempt, isLastAttempt, token, method, stamp = '' }: JobHeader): string {
  return `${attempt} ${encodeURIComponent(id)} ${isLastAttempt ? 'last' : 'more'} ${token} ${method} ${stamp}`;
}

export function parseJobHeader(value: string | undefined): JobHeader | undefined {
  const [attempt, id, remaining, token, method, stamp] = value?.split(' ') ?? [];
  if (id === undefined || token === undefined || method === undefined) return undefined;
  const isLastAttempt = remaining === 'last';
  return { id: decodeURIComponent(id), attempt: Number(attempt), isLastAttempt, token, method, stamp };
}

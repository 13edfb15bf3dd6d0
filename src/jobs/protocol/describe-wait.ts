import type { JobWaitKind, JobWaitReason } from './wait-reason.js';

/** A reason in the words of the command line and the dashboard, which add the times in their own formats. */
export function describeWait({ kind, limit, filter }: JobWaitReason): string {
  const texts: Record<JobWaitKind, string> = {
    delay: 'submitted with a delay',
    backoff: 'backoff after a failed attempt',
    declined: 'a worker has declined the last attempt',
    stopping: 'a cancelled attempt is still stopping',
    paused: 'the method is paused',
    noWorker: 'no active worker serves the method',
    noMatch: 'no worker matches the filter',
    storeFull: "the directors' store is full",
    quota: "the submitter's results exceed its quota",
    unready: 'no worker is ready',
    unresponsive: 'the workers are being woken or do not respond',
    keyLimit: `the fairness key is at its concurrency limit of ${limit}`,
    slots: 'all slots are busy',
    isolation: 'jobs suspected of crashing workers run in isolation',
    otherWorker: 'the free workers have failed or rejected jobs',
    rateLimit: `rate limit of ${limit} per second`,
    starting: 'about to start',
  };
  const text = texts[kind] ?? kind;
  if (filter === undefined) return text;
  return kind === 'noMatch' ? `${text} ${filter}` : `${text} (filter ${filter})`;
}

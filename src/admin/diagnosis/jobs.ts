import { type FullShare, quotaAdvice, type UnservedJobs } from '../../jobs/protocol/index.js';
import type { Survey } from '../ask-directors.js';
import type { ClusterStatus } from '../cluster-service.js';
import type { Warning } from './problem.js';

/** What an operator has to do for durable jobs. Only the leader reports on them. */
export function jobProblems({ answering }: Survey): Warning[] {
  const statuses = answering.map(({ status }) => status);
  const { jobObstacles: obstacles, wallMs = 0 } = statuses.find(({ jobObstacles }) => jobObstacles !== undefined) ?? {};
  if (obstacles === undefined) return areUnchecked(statuses) ? [UNCHECKED] : [];
  const full = obstacles.fullShares.map((share) => quotaProblem(share, 'has little or no space'));
  return [...obstacles.unserved.filter(isOverdue).map((jobs) => unservedProblem(jobs, wallMs)), ...full];
}

/** The shares of the job quota that still have space, but are mostly used. */
export function jobWarnings({ answering }: Survey): Warning[] {
  const shares = answering.flatMap(({ status }) => status.jobObstacles?.fillingShares ?? []);
  return shares.map((share) => quotaProblem(share, 'is running out'));
}

/** Whether the cluster has jobs, and no leader has reported on them. A leader without `servesJobs` may have. */
function areUnchecked(statuses: readonly ClusterStatus[]): boolean {
  const leads = ({ groups }: ClusterStatus): boolean => groups.some(({ id, role }) => id === 0 && role === 'leader');
  const hasJobs = statuses.some(({ servesJobs }) => servesJobs !== undefined);
  return hasJobs && !statuses.some((status) => status.servesJobs ?? leads(status));
}

/** A pool that scales from zero needs time. But if the service is running without the method, more workers would not help. */
function isOverdue({ missing, unservedMs }: UnservedJobs): boolean {
  return unservedMs >= (missing === 'method' ? RESTART_MS : SCALE_UP_MS);
}

function unservedProblem({ method, filter, waiting, missing, unservedMs }: UnservedJobs, wallMs: number): Warning {
  const jobs = waiting === 1 ? '1 job waits' : `${waiting} jobs wait`;
  const sinceMs = Math.round(wallMs - unservedMs);
  if (missing === 'tags') {
    const which = filter === '' ? 'a filter' : `the filter \`${filter}\``;
    return {
      sinceMs,
      what: `${jobs} for \`${method}\` with ${which}, which no worker matches`,
      todo: `start a worker with matching --tags, or cancel those jobs if they are obsolete: \`flotilla jobs cancel ${method} ID\``,
    };
  }
  return {
    sinceMs,
    what: `${jobs} for \`${method}\`, which no worker serves`,
    todo: `start a worker with it; if it was renamed, add this name to its \`earlierNames\`; or cancel the jobs if they are obsolete: \`flotilla jobs cancel ${method} --all waiting\``,
  };
}

function quotaProblem(share: FullShare, state: string): Warning {
  const { submitter, bytes, shareBytes } = share;
  const mebibytes = (size: number): string => `${(size / 2 ** 20).toFixed(1)} MiB`;
  return {
    what: `the job quota ${state} for ${submitter}, whose jobs use ${mebibytes(bytes)} of its ${mebibytes(shareBytes)}`,
    todo: quotaAdvice(share),
  };
}

const UNCHECKED: Warning = {
  what: 'jobs may be stuck: no leader that has loaded them answers',
  todo: "jobs start only while there is such a leader; if this lasts, see the directors' logs",
};
const RESTART_MS = 15_000;
const SCALE_UP_MS = 300_000;

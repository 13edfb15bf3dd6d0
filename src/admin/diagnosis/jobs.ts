import { formatDuration } from '../../base/index.js';
import { type FullShare, quotaAdvice, type UnservedJobs } from '../../jobs/protocol/index.js';
import type { Survey } from '../ask-directors.js';
import type { Warning } from './problem.js';

/** What an operator has to do for durable jobs. Only the leader reports on them. */
export function jobProblems({ answering }: Survey): Warning[] {
  const obstacles = answering.find(({ status }) => status.jobObstacles !== undefined)?.status.jobObstacles;
  if (obstacles === undefined) return [];
  const full = obstacles.fullShares.map((share) => quotaProblem(share, 'has little or no space'));
  return [...obstacles.unserved.filter(isOverdue).map(unservedProblem), ...full];
}

/** The shares of the job quota that still have space, but are mostly used. */
export function jobWarnings({ answering }: Survey): Warning[] {
  const shares = answering.flatMap(({ status }) => status.jobObstacles?.fillingShares ?? []);
  return shares.map((share) => quotaProblem(share, 'is running out'));
}

/** A pool that scales from zero needs time. But if the service is running without the method, more workers would not help. */
function isOverdue({ missing, unservedMs }: UnservedJobs): boolean {
  return unservedMs >= (missing === 'method' ? RESTART_MS : SCALE_UP_MS);
}

function unservedProblem({ method, filter, waiting, missing, unservedMs }: UnservedJobs): Warning {
  const jobs = waiting === 1 ? '1 job waits' : `${waiting} jobs wait`;
  const duration = formatDuration(unservedMs);
  if (missing === 'tags') {
    return {
      what: `${jobs} for \`${method}\` with the filter \`${filter}\`, which no worker has matched for ${duration}`,
      todo: 'start a worker with matching --tags, or cancel the jobs if they are obsolete: `flotilla jobs cancel`',
    };
  }
  return {
    what: `${jobs} for \`${method}\`, which no worker has served for ${duration}`,
    todo: 'start a worker with it; if it was renamed, add this name to its `earlierNames`; or cancel the jobs if they are obsolete: `flotilla jobs cancel METHOD --all waiting`',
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

const RESTART_MS = 15_000;
const SCALE_UP_MS = 300_000;

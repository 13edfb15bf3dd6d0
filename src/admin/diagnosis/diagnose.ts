import { groupViews, type Survey } from '../ask-directors.js';
import type { ClusterMember } from '../cluster-service.js';
import type { NodeReport } from '../director-client.js';
import { failingMethods } from './calls.js';
import { directorCertificates, expiredWorkers, expiringIssuers, workerCertificates } from './certificates.js';
import { foreignDirectors, leaderless, partitionedDirectors, silentDirectors } from './directors.js';
import { jobProblems, jobWarnings } from './jobs.js';
import { partitionedPaths, starvationProblems } from './nodes.js';
import type { Problem, Warning } from './problem.js';
import { fullDisks, fullMemories, oldBackups } from './storage.js';
import { crashLoops, lostWorkers, missingMethods, unreadyWorkers, workersIn } from './workers.js';

/** What a command or the dashboard has collected from a cluster. */
export interface Observation {
  readonly survey: Survey;
  readonly members: readonly ClusterMember[];
  /** The nodes' own reports; in a large cluster, those of a sample. */
  readonly reports: readonly NodeReport[];
  /** The partitioned services whose keys the reader may see. */
  readonly partitions?: readonly { readonly name: string; readonly problems: readonly Problem[] }[] | undefined;
  /** When the directors answered, in milliseconds since the epoch. */
  readonly wallMs: number;
}

export interface Diagnosis {
  /** The worst first. An empty list means that the cluster is healthy. */
  readonly problems: readonly Problem[];
  readonly warnings: readonly Warning[];
}

/** Finds what is wrong with a cluster. The commands and the dashboard all show this one result. */
export function diagnose({ survey, members, reports, partitions = [], wallMs }: Observation): Diagnosis {
  const views = groupViews(survey);
  const problems = [
    // Among equally severe problems, causes come before their effects.
    ...directorCertificates(survey, wallMs),
    ...expiredWorkers(survey),
    ...fullDisks(survey),
    ...fullMemories(survey),
    ...foreignDirectors(survey, views),
    ...views.flatMap((view) => leaderless(survey, view)),
    ...silentDirectors(survey, views, members),
    ...partitionedDirectors(survey, views, reports),
    ...reports.flatMap(starvationProblems),
    ...partitionedPaths(reports),
    ...workerCertificates(reports, wallMs),
    ...oldBackups(survey, wallMs),
    ...crashLoops(survey, members, wallMs),
    ...lostWorkers(survey, wallMs),
    ...unreadyWorkers(survey, members),
    ...workersIn(survey, members),
    ...partitions.flatMap(({ problems }) => problems),
    ...missingMethods(survey),
    ...failingMethods(reports, wallMs),
    ...jobProblems(survey).map((problem): Problem => ({ state: 'degraded', ...problem })),
  ];
  return {
    problems: problems.sort((a, b) => Number(b.state === 'down') - Number(a.state === 'down')),
    warnings: [...expiringIssuers(survey, wallMs, reports), ...jobWarnings(survey)],
  };
}

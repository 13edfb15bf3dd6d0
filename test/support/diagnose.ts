import { type ClusterMember, diagnose, formatVerdict, type NodeReport, type Survey } from '../../src/admin/index.js';

export function problemsOf(
  survey: Survey,
  members: readonly ClusterMember[],
  wallMs: number,
  reports: readonly NodeReport[] = [],
) {
  return diagnose({ survey, members, reports, wallMs }).problems;
}

export function warningsOf(survey: Survey, wallMs: number, reports: readonly NodeReport[] = []) {
  return diagnose({ survey, members: [], reports, wallMs }).warnings;
}

/** The first lines of `flotilla status`. */
export function verdictOf(survey: Survey, members: readonly ClusterMember[], wallMs: number): string {
  return formatVerdict(problemsOf(survey, members, wallMs), survey, wallMs);
}

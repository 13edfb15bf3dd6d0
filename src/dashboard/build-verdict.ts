import {
  diagnose,
  formatSize,
  type Observation,
  type Problem,
  publicStatus,
  summarizeProblems,
} from '../admin/index.js';
import type { Reader } from './reader.js';
import type { Verdict } from './snapshot.js';

/** The diagnosis of `flotilla status`, from what the reader may see. The director itself has observed everything. */
export function buildVerdict(observation: Observation, reader: Reader): Verdict {
  const partitions = observation.partitions?.filter(({ name }) => reader.mayRead(`flotilla/partitions/${name}/`));
  const survey = reader.maySeeTexts() ? observation.survey : withoutFilters(observation.survey);
  const diagnosis = diagnose({ ...observation, survey, partitions });
  const problems = summarizeProblems(diagnosis.problems);
  const [first] = problems;
  return {
    state: first?.state ?? 'well',
    summary: first?.what ?? formatSize(survey),
    problems: reader.maySeeTexts() ? problems : problems.map(withoutMessage),
    warnings: diagnosis.warnings,
  };
}

function withoutFilters({ answering, silent }: Observation['survey']): Observation['survey'] {
  return { answering: answering.map((answer) => ({ ...answer, status: publicStatus(answer.status) })), silent };
}

function withoutMessage({ calls, ...problem }: Problem): Problem {
  return { ...problem, calls: calls && { ...calls, latest: { ...calls.latest, message: undefined } } };
}

import { askDirectors, type DirectorClient, diagnose, GRACE_MS, sampleOfNodes, type Warning } from '../admin/index.js';
import { messageOf, RpcError } from '../base/index.js';
import { listPartitionedServices } from '../partitions/index.js';

/**
 * Collects the status of all directors and the activity of the `queried` nodes, which in a large cluster are a sample
 * unless `all` is set. The node lists are empty if that query fails. `wallMs` is the time of the directors' answers.
 * `partitions` is missing without a leader, and if the caller may not read their keys.
 * `jobBacklogs` needs `withJobs` and a leader that serves jobs.
 */
export async function surveyCluster(
  directors: DirectorClient,
  timeoutMs: number,
  { all = false, withJobs = false } = {},
) {
  const survey = await askDirectors(directors, GRACE_MS.all, timeoutMs);
  const wallMs = Date.now();
  const members = await directors.members({ timeoutMs }, survey.answering[0]?.address).catch(() => []);
  const queried = all ? members : sampleOfNodes(members);
  const reports = await directors.reports(queried, { timeoutMs: REPORTS_MS });
  const unchecked: Warning[] = [];
  const warn =
    (subject: string) =>
    (error: unknown): undefined => {
      if (RpcError.from(error).reason === 'FORBIDDEN') return;
      unchecked.push({ what: `${subject} were not checked (${messageOf(error)})`, todo: 'try again' });
    };
  const groups = survey.answering.flatMap(({ status }) => status.groups);
  const partitions = groups.some(({ id, role }) => id === 0 && role === 'leader')
    ? await listPartitionedServices(directors.metadata, AbortSignal.timeout(timeoutMs)).catch(warn('partitions'))
    : undefined;
  const leader = withJobs ? survey.answering.find(({ status }) => status.servesJobs) : undefined;
  const queues = leader && (await directors.jobQueues(leader.address, { timeoutMs }).catch(warn('waiting jobs')));
  const jobBacklogs = queues?.flatMap(({ method, backlog = [] }) => backlog.map((reason) => ({ method, ...reason })));
  const observation = { survey, members, reports, partitions, wallMs };
  const { problems, warnings } = diagnose(observation);
  return { ...observation, queried, jobBacklogs, problems, warnings: [...warnings, ...unchecked] };
}

const REPORTS_MS = 2_000;

import { summarizeProblems } from '../admin/index.js';
import type { Metadata } from '../metadata/index.js';
import type { JobReader } from './job-requests.js';
import type { KeyReader } from './key-requests.js';
import type { StoredWork } from './snapshot.js';

/**
 * Reads the actor types, partitions and schedules whose keys the reader may see, and its jobs. Modules are loaded on demand.
 *
 * @throws RpcError as a linearizable read; FlotillaError `FORMAT_UNSUPPORTED`
 */
export async function readStoredWork(
  metadata: Metadata,
  reader: KeyReader,
  jobReader: JobReader | undefined,
): Promise<StoredWork> {
  const jobs = (await jobReader?.queues())?.slice(0, ROWS_MAX) ?? [];
  if (!reader.mayRead('')) return { jobs, actors: [], partitions: [], schedules: [] };
  const [actors, partitions, schedules] = await Promise.all([
    import('../actors/index.js').then(({ listActorTypes }) => listActorTypes(metadata)),
    import('../partitions/index.js').then(({ listPartitionedServices }) => listPartitionedServices(metadata)),
    import('../schedule/index.js').then(({ listSchedules }) => listSchedules(metadata)),
  ]);
  return {
    jobs,
    actors: actors.filter(({ name }) => reader.mayRead(`flotilla/actors/${name}/`)).slice(0, ROWS_MAX),
    partitions: partitions
      .filter(({ name }) => reader.mayRead(`flotilla/partitions/${name}/`))
      .slice(0, ROWS_MAX)
      .map(({ failures: _failures, problems, ...service }) => ({ ...service, problems: summarizeProblems(problems) })),
    schedules: schedules.filter(({ name }) => reader.mayRead(`flotilla/schedules/${name}/state`)).slice(0, ROWS_MAX),
  };
}

const ROWS_MAX = 200;
